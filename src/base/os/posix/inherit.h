/*
 * Without SOCK_CLOEXEC and pipe2, a new descriptor is inheritable until fcntl marks it. The portable
 * back end holds this lock during that time, and while it starts a process.
 */
#ifndef BASE_OS_POSIX_INHERIT_H
#define BASE_OS_POSIX_INHERIT_H

/* Both preserve errno. */
void os_inherit_lock(void);
void os_inherit_unlock(void);

#endif
