/*
 * Replaces PostgreSQL's win32ntdll.c, which also requires NtFlushBuffersFileEx. libpq never calls that function, and
 * Wine 8 lacks it, so libpq could not open a certificate or a password file there.
 */
#include "c.h"

#include "port/win32ntdll.h"

RtlGetLastNtStatus_t pg_RtlGetLastNtStatus;

__attribute__((constructor)) static void find_function(void) {
  FARPROC found = GetProcAddress(GetModuleHandleA("ntdll.dll"), "RtlGetLastNtStatus");
  pg_RtlGetLastNtStatus = (RtlGetLastNtStatus_t)(pg_funcptr_t)found;
}

int initialize_ntdll(void) { return pg_RtlGetLastNtStatus ? 0 : -1; }
