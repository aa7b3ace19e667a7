/* The report and the status of an import from Proxmox VE, as text for people. */
#ifndef CLI_CORE_CLI_REPORT_H
#define CLI_CORE_CLI_REPORT_H

#include "pure/base/buf.h"
#include "pure/formats/json_read.h"

/* Returns the number of entries of a level in the whole report; NULL counts all. */
int64_t cli_report_count(json_object *report, const char *level);
/* Appends the entries of one level under a heading; NULL appends all levels, errors last, and the totals. */
void cli_report_text(json_object *report, const char *level, struct atl_buf *out);
void cli_report_status_text(json_object *status, struct atl_buf *out);

#endif
