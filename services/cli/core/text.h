/*
 * Parses the input files of the command line. Results live in the arena of the warnings. NULL means that the
 * file is invalid; the last warning gives the reason. No warning quotes a secret.
 */
#ifndef CLI_CORE_CLI_TEXT_H
#define CLI_CORE_CLI_TEXT_H

#include "pure/formats/warnings.h"

/* Returns the value of a text option: the whole text, but a single line without its line end. */
const char *cli_text_value(const void *bytes, size_t size, struct atl_warnings *warnings);

/* Returns the first line that is not empty, with all its blanks. */
const char *cli_text_password(const void *bytes, size_t size, struct atl_warnings *warnings);

/* Returns USER@REALM!NAME=SECRET. The file may hold it as a shell variable or as an HTTP header. */
const char *cli_text_token(const void *bytes, size_t size, struct atl_warnings *warnings);

/*
 * Returns the variables of a file with lines of NAME=VALUE, as the setting `env` has them. It takes comments,
 * `export` and quotes, and replaces no $NAME. A file without variables gives "".
 */
const char *cli_text_variables(const void *bytes, size_t size, struct atl_warnings *warnings);

/* Returns the public keys, one per line. There must be at least one. */
const char *cli_text_keys(const void *bytes, size_t size, bool url_encode, struct atl_warnings *warnings);

#endif
