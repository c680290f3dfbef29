/*
 * A scan of execution_created that may leave out unfinished runs (record_scan.may_skip_unfinished). Only a reader may
 * ask for one, and it must still check each run.
 *
 * Completed runs have no index of their own, because every run would pay for it. Instead, a store that can test a row
 * without loading it skips the unfinished ones. It keeps those whose ID ends in a zero byte, about one in 256, so that
 * the scan's limit still bounds its work and the reader learns how far it has got.
 */
#ifndef RECORD_FINISHED_SCAN_H
#define RECORD_FINISHED_SCAN_H

#define FINISHED_SCAN_SQLITE "(terminal_outcome>0 OR substr(id,16)=x'00')"
/* CASE hides the test from the planner, which would otherwise sort all finished runs while there are few. */
#define FINISHED_SCAN_POSTGRES \
  "CASE WHEN t.terminal_outcome>0 THEN true ELSE get_byte(uuid_send(t.id),15)=0 END"

#endif
