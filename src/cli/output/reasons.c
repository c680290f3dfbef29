/*
 * See reasons.h.
 */
#include "reasons.h"

#include "out.h"

#include <stdlib.h>
#include <string.h>

static const struct {
  const char *code, *words;
} reasons[] = {
#define REASON(code, words) {code, words},
#include "reasons.def"
#undef REASON
};

struct ff_str cli_reason(struct ff_str reason) {
  for (size_t i = 0; i < CLI_COUNT(reasons); i++)
    if (text_equal_c(reason, reasons[i].code)) return ff_text(reasons[i].words);
  return reason;
}

const char *cli_reason_c(const char *reason) {
  return reason ? cli_reason(ff_text(reason)).ptr : NULL;
}

char *cli_reword_sentence(char *sentence, size_t size) {
  char *at = strpbrk(sentence, ":("); /* any later one may be part of a user's message */
  if (!at) return sentence;
  at += 1 + (at[1] == ' ');
  struct ff_str code = text_of(at, strcspn(at, " );")), words = cli_reason(code);
  if (words.ptr == code.ptr) return sentence;
  char *rest = cli_clean_copy(at + code.len);
  snprintf(at, size - (size_t)(at - sentence), "%s%s", words.ptr, rest);
  free(rest);
  return sentence;
}
