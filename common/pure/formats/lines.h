/*
 * The reader for text that users edit. It handles line ends, blanks, separators and comments; the
 * caller interprets the words. The caller must also limit the size of the input: the reader needs up to three
 * times as much memory, and linear time.
 */
#ifndef ATL_PURE_LINES_H
#define ATL_PURE_LINES_H

#include "pure/base/error.h"
#include "pure/formats/warnings.h" /* IWYU pragma: export */

/*
 * Returns UTF-8 text with LF line ends and without byte-order marks. Returns NULL and adds a warning if the
 * bytes are not UTF-8 text. A comment may have other bytes, and keeps them, because the host's own files are
 * read this way too. warnings may be NULL.
 */
char *atl_text_decode(const void *bytes, size_t size, struct atl_arena *arena, struct atl_warnings *warnings);

/* Returns whether all bytes are UTF-8 text, also those of comments. Otherwise it adds a warning. */
bool atl_text_is_utf8(const void *bytes, size_t size, struct atl_warnings *warnings);

/* Converts text whose encoding is known to UTF-8. Returns NULL if the bytes are not text in that encoding. */
char *atl_text_convert(const void *bytes, size_t size, const char *encoding, struct atl_arena *arena);

struct atl_lines {
    char *rest;
    uint32_t number; /* number of the last returned line, from 1 */
};

/* Decodes the bytes as atl_text_decode() does. Errors: ATL_E_INVALID, and then there are no lines. */
enum atl_code atl_lines_init(struct atl_lines *lines, const void *bytes, size_t size, struct atl_arena *arena,
                             struct atl_warnings *warnings);

/*
 * Returns the next line, or NULL after the last. Empty lines and comments are returned too. Keeps the
 * indentation and removes trailing ASCII blanks. The caller may modify the line, as the functions below do.
 */
char *atl_lines_next(struct atl_lines *lines);

/* Counts the bytes of the leading blanks. Blanks include the no-break spaces of pasted text. */
size_t atl_text_blanks(const char *text);

/* Removes the blanks at both ends, in place. */
char *atl_text_trim(char *text);

/* Converts ASCII letters to lower case, in place. */
char *atl_text_lower(char *text);

/* Removes one pair of quotes, straight or typographic, around the whole text, in place. */
char *atl_text_unquote(char *text);

/*
 * Cuts off a comment: a '#' at the start or after a blank, with the blanks before it. Returns the text after
 * the '#', or NULL. Do not use it on free text, where a '#' is part of the value.
 */
char *atl_text_cut_comment(char *text);

/*
 * Splits `key: value`, `key = value` or `key value`, in place. Returns the separator: ':', '=', ' ', or '\0'
 * for a key alone, whose value is "".
 */
char atl_text_pair(char *line, char **ret_key, char **ret_value);

/* Returns the next item and moves *at, or returns NULL. Blanks and the separators ("" or ",;") end an item.
 */
char *atl_text_item(char **at, const char *separators);

/* True if `word` equals `known`, ignoring case and one wrong, missing, extra or swapped letter. */
bool atl_text_resembles(const char *word, const char *known);

/*
 * Reads a size with a unit ("2G", "1.5 GiB", "512mb"; powers of 1024) as a count of unit_bytes. A bare number
 * already is such a count. Returns false if the result is not a whole number.
 */
bool atl_text_size(const char *text, uint64_t unit_bytes, uint64_t *ret_count);

/* Reads "2027-01-31", optionally with " 12:30", "T12:30:59" and "Z", as seconds since 1970. The zone is UTC.
 */
bool atl_text_date(const char *text, int64_t *ret_seconds);

#endif
