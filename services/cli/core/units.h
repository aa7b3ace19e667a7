/* Formats values for people. The contract defines the unit of each number (enum atl_unit). */
#ifndef CLI_CORE_CLI_UNITS_H
#define CLI_CORE_CLI_UNITS_H

#include <json-c/json.h>

#include "core/core.h"

/*
 * Returns the named field of an answer's message, or NULL if it is unknown. If message is NULL, only time
 * fields are recognized, by name.
 */
const struct atl_field *cli_answer_field(const struct atl_message *message, const char *name);

/*
 * Appends a text with spaces in place of its control characters and direction marks, so that a user's text
 * cannot steer the terminal. The characters in `kept` stay.
 */
void cli_add_harmless(struct atl_buf *out, const char *text, const char *kept);

/* Appends a value on one line, without control characters. field may be NULL. */
void cli_value_text(const struct cli_table_options *options, const struct atl_field *field,
                    json_object *value, struct atl_buf *out);

/* Returns true if the value is right-aligned in its column. */
bool cli_value_is_number(const struct atl_field *field, json_object *value);

/* "1.5 GiB", "2d 03:04:05" */
void cli_size_text(double bytes, struct atl_buf *out);
void cli_span_text(int64_t seconds, struct atl_buf *out);

#endif
