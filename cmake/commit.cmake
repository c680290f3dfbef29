# cmake -DSOURCE=... -DOUT=... -P: writes the commit of the source to a C file, which stays as it is while the commit does. ""
# without git, and when the folder belongs to another repository.
cmake_minimum_required(VERSION 4.4)
set(commit "")
if(EXISTS ${SOURCE}/.git)
  execute_process(COMMAND git -C ${SOURCE} describe --always --exclude=* --abbrev=12 --dirty
    OUTPUT_VARIABLE commit OUTPUT_STRIP_TRAILING_WHITESPACE ERROR_QUIET RESULT_VARIABLE failed)
  if(failed)
    set(commit "")
  endif()
endif()
file(CONFIGURE OUTPUT ${OUT} @ONLY CONTENT
  "extern const char program_commit[];\nconst char program_commit[] = \"${commit}\";\n")
