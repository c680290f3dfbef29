/*
 * See park.h.
 */
#include "base/park.h"

#include "base/os/wait.h"

#include <sched.h>

/* 0 empty; or a thread is in the kernel, on the word or with its group: only then does a waker pay for a
 * system call. */
#define SLEEPING UINT32_MAX
#define IN_GROUP (UINT32_MAX - 1)

/* The group has been woken since `wakes` was read, or the word was said after it: no wake is lost. */
static uint32_t wait_in_group(struct park *p) {
  uint32_t said = 0;
  __atomic_compare_exchange_n(&p->word, &said, IN_GROUP, false, __ATOMIC_SEQ_CST, __ATOMIC_SEQ_CST);
  for (;;) {
    uint32_t wakes = __atomic_load_n(&p->group->wakes, __ATOMIC_SEQ_CST);
    if (__atomic_load_n(&p->word, __ATOMIC_SEQ_CST) != IN_GROUP) break;
    os_word_wait_bits(&p->group->wakes, wakes, p->bits);
  }
  return __atomic_exchange_n(&p->word, 0, __ATOMIC_ACQ_REL);
}

#define EARLY_US 300

/* Woken without a word: it is to come in a moment, sooner than another sleep is worth. */
static void await_word(const struct park *p) {
  int64_t until = clock_monotonic_us() + EARLY_US;
  while (__atomic_load_n(&p->word, __ATOMIC_ACQUIRE) == SLEEPING && clock_monotonic_us() < until)
    sched_yield();
}

uint32_t park_wait(struct park *p, int64_t timeout_us) {
  if (p->group && timeout_us < 0) return wait_in_group(p);
  int64_t until = timeout_us < 0 ? 0 : clock_monotonic_us() + timeout_us;
  uint32_t empty = 0;
  __atomic_compare_exchange_n(&p->word, &empty, SLEEPING, false, __ATOMIC_ACQ_REL,
                              __ATOMIC_ACQUIRE);
  while (__atomic_load_n(&p->word, __ATOMIC_ACQUIRE) == SLEEPING) {
    int64_t left_us = timeout_us < 0 ? -1 : until - clock_monotonic_us();
    if (timeout_us >= 0 && left_us <= 0) break;
    if (os_word_wait(&p->word, SLEEPING, left_us)) await_word(p);
  }
  uint32_t said = __atomic_exchange_n(&p->word, 0, __ATOMIC_ACQ_REL);
  return said == SLEEPING ? 0 : said;
}

void park_wake_early(struct park *p) {
  if (__atomic_load_n(&p->word, __ATOMIC_ACQUIRE) == SLEEPING) os_word_wake(&p->word);
}

struct wake_group *park_tell(struct park *p, uint32_t word) {
  struct wake_group *group = p->group;
  /* The sleeper may free the park as soon as it sees the word; a futex wake on freed memory is
   * harmless by the kernel's contract. */
  uint32_t was = __atomic_exchange_n(&p->word, word, __ATOMIC_SEQ_CST);
  if (was == SLEEPING) os_word_wake(&p->word);
  return was == IN_GROUP ? group : NULL;
}

void park_wake(struct park *p, uint32_t word) {
  uint32_t bits = p->bits;
  struct wake_group *group = park_tell(p, word);
  if (group) park_wake_group(group, bits);
}

void park_wake_group(struct wake_group *group, uint32_t bits) {
  __atomic_add_fetch(&group->wakes, 1, __ATOMIC_SEQ_CST);
  os_word_wake_bits(&group->wakes, bits);
}
