/*
 * Code that ff and ff-server share, and that doesn't belong in a library that other programs embed.
 */
#ifndef PROGRAM_PROGRAM_H
#define PROGRAM_PROGRAM_H

extern const char program_commit[]; /* cmake/commit.cmake */

/* Applies process-wide settings. Call this first. */
void program_begin(void);

#endif
