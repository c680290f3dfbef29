/*
 * The Windows socket types for socket.h, without the macros that collide with ordinary names.
 */
#ifndef BASE_OS_WINDOWS_WINSOCK_H
#define BASE_OS_WINDOWS_WINSOCK_H

#include <winsock2.h>
#include <ws2tcpip.h>

#undef near
#undef far
#undef small
#undef interface
#undef IN
#undef OUT
#undef OPTIONAL
#undef CONST
#undef DELETE

#define SHUT_WR SD_SEND
#define SHUT_RDWR SD_BOTH

#endif
