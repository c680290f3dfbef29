/*
 * Errors, path conversion and access lists.
 */
#include "base/os/windows/win32.h"

#include <aclapi.h>
#include <pthread.h>
#include <sddl.h>

int win32_fail(void) {
  switch (GetLastError()) {
    case ERROR_FILE_NOT_FOUND:
    case ERROR_PATH_NOT_FOUND:
    case ERROR_INVALID_DRIVE:
    case ERROR_INVALID_NAME:
    case ERROR_BAD_NETPATH:
    case ERROR_BAD_NET_NAME: errno = ENOENT; break;
    case ERROR_FILE_EXISTS:
    case ERROR_ALREADY_EXISTS: errno = EEXIST; break;
    case ERROR_ACCESS_DENIED: errno = EACCES; break;
    case ERROR_SHARING_VIOLATION: errno = EBUSY; break;
    case ERROR_LOCK_VIOLATION: errno = EWOULDBLOCK; break;
    case ERROR_WRITE_PROTECT: errno = EROFS; break;
    case ERROR_DISK_FULL:
    case ERROR_HANDLE_DISK_FULL: errno = ENOSPC; break;
    case ERROR_FILENAME_EXCED_RANGE: errno = ENAMETOOLONG; break;
    case ERROR_DIRECTORY: errno = ENOTDIR; break;
    case ERROR_INVALID_HANDLE: errno = EBADF; break;
    case ERROR_INVALID_PARAMETER: errno = EINVAL; break;
    case ERROR_INVALID_FUNCTION:
    case ERROR_NOT_SUPPORTED: errno = ENOTSUP; break;
    case ERROR_NOT_ENOUGH_MEMORY: errno = ENOMEM; break;
    default: errno = EIO; break;
  }
  return -1;
}

bool win32_wide_path(const char *path, wchar_t out[PATH_MAX]) {
  const char *drive = path + strspn(path, "/"); /* a URL has slashes before the drive letter */
  if (drive[0] && drive[1] == ':') path = drive;
  if (strcmp(path, "/dev/null") == 0) path = "NUL";
  if (MultiByteToWideChar(CP_UTF8, MB_ERR_INVALID_CHARS, path, -1, out, PATH_MAX)) return true;
  errno = GetLastError() == ERROR_INSUFFICIENT_BUFFER ? ENAMETOOLONG : EILSEQ;
  return false;
}

bool win32_narrow_path(const wchar_t *path, char *out, size_t size) {
  bool is_share = wcsncmp(path, L"\\\\?\\UNC\\", 8) == 0;
  path += is_share ? 6 : wcsncmp(path, L"\\\\?\\", 4) == 0 ? 4 : 0;
  if (!WideCharToMultiByte(CP_UTF8, 0, path, -1, out, (int)size, NULL, NULL)) {
    errno = ENAMETOOLONG;
    return false;
  }
  if (is_share) out[0] = '/';
  for (char *at = out; (at = strchr(at, '\\'));) *at = '/';
  return true;
}

/* ---- access lists ---- */

static union {
  TOKEN_USER token;
  char room[sizeof(TOKEN_USER) + SECURITY_MAX_SID_SIZE];
} self;
static SECURITY_ATTRIBUTES private_attributes = {sizeof private_attributes, NULL, FALSE};
static pthread_once_t self_once = PTHREAD_ONCE_INIT;

static void identify_self(void) {
  HANDLE token;
  DWORD size;
  char *sid, text[400];
  if (!OpenProcessToken(GetCurrentProcess(), TOKEN_QUERY, &token)) return;
  bool known = GetTokenInformation(token, TokenUser, &self, sizeof self, &size);
  CloseHandle(token);
  if (!known || !ConvertSidToStringSidA(self.token.User.Sid, &sid)) return;
  /* Inherits nothing from its directory, and passes the user's access on to what it contains. */
  snprintf(text, sizeof text, "O:%sD:P(A;OICI;FA;;;%s)", sid, sid);
  LocalFree(sid);
  (void)ConvertStringSecurityDescriptorToSecurityDescriptorA(
      text, SDDL_REVISION_1, &private_attributes.lpSecurityDescriptor, NULL);
}

SECURITY_ATTRIBUTES *win32_private_attributes(void) {
  pthread_once(&self_once, identify_self);
  if (private_attributes.lpSecurityDescriptor) return &private_attributes;
  errno = EACCES;
  return NULL;
}

static unsigned user_id(PSID sid) {
  if (!sid || !win32_private_attributes()) return 2;
  if (EqualSid(sid, self.token.User.Sid)) return geteuid();
  bool is_system =
      IsWellKnownSid(sid, WinLocalSystemSid) || IsWellKnownSid(sid, WinBuiltinAdministratorsSid);
  return is_system ? 0 : 2;
}

static bool admits_others(ACL *list) {
  if (!list) return true;
  for (DWORD i = 0; i < list->AceCount; i++) {
    ACCESS_ALLOWED_ACE *entry;
    if (!GetAce(list, i, (void **)&entry)) return true;
    if (entry->Header.AceType == ACCESS_DENIED_ACE_TYPE) continue;
    if (entry->Header.AceFlags & INHERIT_ONLY_ACE) continue;
    if (entry->Header.AceType != ACCESS_ALLOWED_ACE_TYPE) return true;
    if (IsWellKnownSid(&entry->SidStart, WinCreatorOwnerRightsSid)) continue;
    if (user_id(&entry->SidStart) == 2) return true;
  }
  return false;
}

void win32_describe_access(HANDLE file, struct stat *out) {
  PSID owner = NULL;
  ACL *list = NULL;
  PSECURITY_DESCRIPTOR all = NULL;
  (void)GetSecurityInfo(file, SE_FILE_OBJECT,
                        OWNER_SECURITY_INFORMATION | DACL_SECURITY_INFORMATION, &owner, NULL, &list,
                        NULL, &all);
  out->st_uid = user_id(owner);
  out->st_mode |= (S_ISDIR(out->st_mode) ? 0755 : 0644) & (admits_others(list) ? 0777 : 0700);
  LocalFree(all);
}
