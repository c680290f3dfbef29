# Writes THIRD-PARTY-NOTICES beside the static `ff`, from the copyright files of the Debian packages that it links.
set(notices ${PROJECT_BINARY_DIR}/THIRD-PARTY-NOTICES)
file(WRITE ${notices} "ff contains the following libraries, unmodified. `apt-get source PACKAGE` downloads their source.
The GNU C Library and Nettle are under the LGPL. To link ff with other versions of them, build FlowFabric's source with
`cmake --preset static`.
")

function(ff_append_notice title path)
  if(NOT EXISTS ${path})
    message(WARNING "${path} is missing. Add the license of ${title} to ${notices} before you distribute this ff.")
    return()
  endif()
  file(READ ${path} text)
  file(APPEND ${notices} "\n======== ${title} ========\n\n${text}")
endfunction()

set(packages libc6-dev nettle-dev libssl-dev libsqlite3-dev libyaml-dev libpq-dev libhiredis-dev zlib1g-dev)
if(TARGET ff_sqlite)
  list(REMOVE_ITEM packages libsqlite3-dev)
  file(APPEND ${notices} "ff also contains SQLite, which is in the public domain.\n")
endif()
if(zstd IN_LIST SSL_STATIC_LIBRARIES)
  list(APPEND packages libzstd-dev)
endif()
foreach(package ${packages})
  ff_append_notice(${package} /usr/share/doc/${package}/copyright)
endforeach()
foreach(license LGPL-2.1 LGPL-3 GPL-3) # the copyright files only refer to these
  ff_append_notice(${license} /usr/share/common-licenses/${license})
endforeach()
