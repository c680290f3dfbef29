/*
 * Byte order conversions for macOS and Windows, which are little-endian on every supported processor.
 */
#ifndef BASE_OS_BUNDLED_INCLUDE_ENDIAN_H
#define BASE_OS_BUNDLED_INCLUDE_ENDIAN_H

#include <stdint.h>

_Static_assert(__BYTE_ORDER__ == __ORDER_LITTLE_ENDIAN__, "only little-endian is supported");

#define htole32(value) ((uint32_t)(value))
#define le32toh(value) ((uint32_t)(value))
#define htole64(value) ((uint64_t)(value))
#define le64toh(value) ((uint64_t)(value))
#define htobe32(value) __builtin_bswap32(value)
#define be64toh(value) __builtin_bswap64(value)

#endif
