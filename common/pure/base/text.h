/* Comparisons and parts of texts. */
#ifndef ATL_PURE_TEXT_H
#define ATL_PURE_TEXT_H

#include <string.h>

/* Both texts may be NULL. */
static inline bool atl_text_is(const char *text, const char *other)
{
    return text == NULL || other == NULL ? text == other : strcmp(text, other) == 0;
}

static inline bool atl_text_begins(const char *text, const char *prefix)
{
    return strncmp(text, prefix, strlen(prefix)) == 0;
}

/* Returns the rest of the text after the prefix, or NULL. */
static inline const char *atl_text_after(const char *text, const char *prefix)
{
    return atl_text_begins(text, prefix) ? text + strlen(prefix) : NULL;
}

static inline bool atl_text_ends(const char *text, const char *end)
{
    return strlen(text) >= strlen(end) && strcmp(text + strlen(text) - strlen(end), end) == 0;
}

/* Returns the start of the next line, or the end of the text. */
static inline const char *atl_text_next_line(const char *text)
{
    const char *end = strchr(text, '\n');
    return end != NULL ? end + 1 : text + strlen(text);
}

/* Returns the last component of a path. */
static inline const char *atl_path_name(const char *path)
{
    const char *slash = strrchr(path, '/');
    return slash != NULL ? slash + 1 : path;
}

/* Returns whether an array of texts has this one. */
#define ATL_TEXTS_HAVE(texts, count, text)                                                                   \
    __extension__({                                                                                          \
        size_t atl_at_ = 0;                                                                                  \
        while (atl_at_ < (count) && strcmp((texts)[atl_at_], text) != 0)                                     \
            atl_at_++;                                                                                       \
        atl_at_ < (count);                                                                                   \
    })

#endif
