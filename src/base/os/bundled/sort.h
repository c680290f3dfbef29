/*
 * A stable qsort. That of glibc is a merge sort, and the order of equal items shows in some lists
 * and errors. Those of macOS and Windows are quicksorts.
 */
#ifndef BASE_OS_BUNDLED_SORT_H
#define BASE_OS_BUNDLED_SORT_H

#include <stdlib.h>
#include <string.h>

static inline void os_stable_sort(void *items, size_t count, size_t size,
                                  int (*compare)(const void *, const void *)) {
  if (count < 2) return;
  size_t total = count * size;
  char *merged = malloc(total), *all = items;
  if (!merged) abort();
  for (size_t run = size; run < total; run *= 2) {
    for (size_t at = 0; at < total;) {
      size_t middle = at + run < total ? at + run : total;
      size_t end = middle + run < total ? middle + run : total;
      for (size_t left = at, right = middle; at < end; at += size) {
        int takes_left = right == end || (left < middle && compare(all + left, all + right) <= 0);
        size_t *from = takes_left ? &left : &right;
        memcpy(merged + at, all + *from, size);
        *from += size;
      }
    }
    memcpy(all, merged, total);
  }
  free(merged);
}

#endif
