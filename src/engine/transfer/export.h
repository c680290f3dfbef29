/*
 * One execution, or a flow and its members, as text, for people: a line of JSON each.
 *
 *   {"export":1,"made_by":"0.1.0"}
 *   {"kind":"execution","version":7,"record":{"partition":7,"id":"…", …}}       as often as there are records
 *   {"records":12}
 *
 * Fields have the names of the tables; those that are not set are left out, bytes are base64. Records that
 * others need come first.
 */
#ifndef ENGINE_TRANSFER_EXPORT_H
#define ENGINE_TRANSFER_EXPORT_H

#include "engine/transfer/transfer.h"

#define EXPORT_FORMAT 1
/* The setting that ids and places depend on: the same in both stores. */
#define EXPORT_PARTITIONS TEXT_LIT("num_flow_partitions")

#endif
