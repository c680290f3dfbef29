/*
 * Keeps the library off descriptors 0 to 2. A program may run with any of them closed, and a file that the library
 * opened in that position would receive everything that the program prints.
 */
#ifndef BASE_DESCRIPTOR_H
#define BASE_DESCRIPTOR_H

/* Returns a newly opened descriptor as it is, or moves it if it is 0 to 2. Returns -1 and sets errno on failure. */
int descriptor_above(int fd);

/* Occupies any closed descriptors from 0 to 2 while another library opens long-lived descriptors. */
struct descriptor_guard {
  int taken[3], count;
};
void descriptor_guard_begin(struct descriptor_guard *);
void descriptor_guard_end(struct descriptor_guard *);

#endif
