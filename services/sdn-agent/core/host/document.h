/*
 * One interfaces file as a list of lines, for changes that leave all other lines as they are.
 *
 * The file must be free of faults (sdn_file.fault). Names, keys and values must be plain: the callers check
 * them.
 */
#ifndef SDN_CORE_HOST_DOCUMENT_H
#define SDN_CORE_HOST_DOCUMENT_H

#include "core/interfaces.h"

#define SDN_NO_LINE SIZE_MAX

enum sdn_line_kind { SDN_LINE_EMPTY, SDN_LINE_COMMENT, SDN_LINE_OPTION, SDN_LINE_KEYWORD };

struct sdn_line {
    enum sdn_line_kind kind;
    const char *text;  /* as written, with the lines that continue it, without the last newline */
    const char *key;   /* the first word */
    const char *value; /* the other words, with one space between them */
};

struct sdn_document {
    struct atl_arena *arena;
    struct sdn_line *lines;
    size_t count;
    size_t capacity;
};

/* `text` is UTF-8 with LF line ends; see atl_text_decode(). */
struct sdn_document sdn_document_read(const char *text, struct atl_arena *arena);
const char *sdn_document_write(const struct sdn_document *document);

void sdn_document_insert(struct sdn_document *document, size_t at, const char *text);
void sdn_document_remove(struct sdn_document *document, size_t at);

/*
 * Returns the first `iface` line of the interface at or after `from`, or SDN_NO_LINE.
 * ATL_IP_FAMILIES means any family, here and below.
 */
size_t sdn_document_find(const struct sdn_document *document, const char *name, enum atl_ip_family family,
                         size_t from);
/* Returns the line after the last option of a stanza and the comments that follow it directly. */
size_t sdn_document_stanza_end(const struct sdn_document *document, size_t header);

/* Like sdn_document_find(), but adds a missing stanza with the method `manual`. */
size_t sdn_document_provide(struct sdn_document *document, const char *name, enum atl_ip_family family);
void sdn_document_set_method(struct sdn_document *document, size_t header, const char *method);

/* The first line with this key in one stanza, or SDN_NO_LINE. */
size_t sdn_document_find_option(const struct sdn_document *document, size_t header, const char *key);
/* Changes or adds the first line with this key in one stanza. A NULL value removes that line. */
void sdn_document_set_option(struct sdn_document *document, size_t header, const char *key,
                             const char *value);
/* The same for a key that counts for the whole interface. Adds it to the first stanza, and removes
 * repetitions. */
void sdn_document_set(struct sdn_document *document, const char *name, const char *key, const char *value);

/* Replaces the comments of a stanza, unless they are equal. Lines end with '\n', the last one optionally. */
void sdn_document_set_comments(struct sdn_document *document, size_t header, const char *comments);

/* Adds the interface to a line such as `auto` or `allow-vmbr0`, or removes it from all of them. */
void sdn_document_set_class(struct sdn_document *document, const char *name, const char *keyword,
                            bool is_member);

/* Removes the stanzas of the interface, and its name from all `auto` and `allow-` lines. */
void sdn_document_remove_iface(struct sdn_document *document, const char *name);

/* ifupdown starts interfaces in the order of the `auto` lines. Moves `name` up if `other` starts before it.
 */
void sdn_document_start_before(struct sdn_document *document, const char *name, const char *other);

#endif
