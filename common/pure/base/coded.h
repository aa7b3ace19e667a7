/*
 * The code and the values of a text for users, so that a client can say it in another language.
 *
 * ATL_CODED() gives a format its code. The function that prints the text then also writes a coding: the code,
 * and where each value lies in the text. A coding travels beside its text, on the bus and in the files of
 * tasks. The catalogues of the web page have each code in the area `messages`.
 */
#ifndef ATL_PURE_CODED_H
#define ATL_PURE_CODED_H

#include <stdarg.h>

#include "pure/base/base.h"

/*
 * Only functions that call atl_coded_vformat() take such a format: atl_fail(), atl_fail_for(),
 * atl_errors_add(), atl_request_warn() and a few more, which tests/test_catalogues.py of the web page lists.
 * A code keeps the meaning and the order of its values.
 */
#define ATL_CODED(code, format) "\x1f" code "\x1f" format

constexpr int ATL_CODING_MAX = 96;
constexpr int ATL_CODE_WORD_MAX = 40;
constexpr int ATL_CODED_VALUES_MAX = 6;

/* Like vsnprintf(). The coding is "" if the format has no code, or if the text is cut. */
ATL_PRINTF(4, 0)
void atl_coded_vformat(char *text, size_t size, char ret_coding[ATL_CODING_MAX], const char *format,
                       va_list args);

/*
 * Writes the coding of a text that ends with another text. What stands between `from` and that end, such as
 * the name of a parameter, precedes the translation. The coding is "" if the text does not end so.
 */
void atl_coding_keep(char ret_coding[ATL_CODING_MAX], const char *text, size_t from, const char *inner_text,
                     const char *inner_coding);

struct atl_coded_span {
    size_t at;
    size_t length;
};

struct atl_coded {
    char code[ATL_CODE_WORD_MAX];
    struct atl_coded_span before;
    struct atl_coded_span values[ATL_CODED_VALUES_MAX];
    size_t count;
};

/* Returns false if the coding is NULL, empty or damaged, or belongs to a text of another length. */
bool atl_coding_read(const char *coding, const char *text, struct atl_coded *ret_coded);

constexpr int ATL_CODED_TEXTS_MAX = 128;

struct atl_coded_text {
    char *text;
    char *coding;
};

/* The texts of one answer that have a coding. Starts as {0}. */
struct atl_coded_texts {
    struct atl_coded_text *items;
    size_t count;
};

struct atl_arena;
/* Prints a text of at most 511 bytes, and its coding, into the arena. */
ATL_PRINTF(2, 3) struct atl_coded_text atl_coded_format(struct atl_arena *arena, const char *format, ...);
/* Copies both. Leaves out a text without a valid coding, a repeated one, and those past the limit. */
void atl_coded_texts_add(struct atl_coded_texts *texts, const char *text, const char *coding,
                         struct atl_arena *arena);

#endif
