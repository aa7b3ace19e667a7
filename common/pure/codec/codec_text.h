/* Private to the codec: the code that guest files and section files share. */
#ifndef ATL_PURE_CODEC_TEXT_H
#define ATL_PURE_CODEC_TEXT_H

#include "pure/codec/codec_fields.h"
#include "pure/formats/lines.h"

struct atl_codec_text_reader {
    const struct atl_message *table;
    struct atl_arena *arena;
    struct atl_errors *errors;
    struct atl_codec_reader reader; /* for the current section */
    struct atl_section *sections;
    size_t count;
    size_t capacity;
    size_t unknown_capacity; /* for the last section */
    size_t commented_capacity;
    struct atl_lines lines;
    struct atl_warnings *warnings; /* may be NULL */
    struct atl_arena scratch;      /* for trying one value */
};

/* Prepares for reading the first line. Rejects a text that is too long or contains a NUL. */
enum atl_code atl_codec_text_begin(struct atl_codec_text_reader *text, const struct atl_message *table,
                                   const char *bytes, size_t length);

void atl_codec_text_end(struct atl_codec_text_reader *text);

/* Read a whole file into text->sections. The caller sets arena, errors and warnings. */
enum atl_code atl_codec_guest_read(struct atl_codec_text_reader *text, const struct atl_message *table,
                                   const char *bytes, size_t length);
enum atl_code atl_codec_sections_read(struct atl_codec_text_reader *text, const struct atl_message *table,
                                      const char *type_field, const char *id_field, const char *bytes,
                                      size_t length);

void atl_codec_text_section(struct atl_codec_text_reader *text, const char *name);
struct atl_section *atl_codec_text_last(struct atl_codec_text_reader *text);
void atl_codec_text_unknown(struct atl_codec_text_reader *text, const char *key, const char *value);

/* Sets a field. If the value is invalid, warns, leaves the field unchanged and returns false. */
bool atl_codec_text_set_field(struct atl_codec_text_reader *text, const char *key, const char *value);

/* One line, split. */
struct atl_codec_pair {
    const char *line; /* without its indentation */
    const char *word; /* the key as it was written */
    const char *key;  /* as the table spells it */
    const char *value;
    const struct atl_field *field; /* NULL: the key is unknown */
    char separator;                /* as atl_text_pair() returns it */
};

/* Splits a line. If `between` follows the key, a valid value begins right after it. between may be NULL. */
struct atl_codec_pair atl_codec_text_pair(struct atl_codec_text_reader *text, const char *line,
                                          const char *between);

/* Applies a line with a known key. An unusable line is kept, with a warning. */
void atl_codec_text_setting(struct atl_codec_text_reader *text, const struct atl_codec_pair *pair);

/* Returns the fault in the value of a known key, or NULL. The text is valid until the next call. */
const char *atl_codec_text_fault(struct atl_codec_text_reader *text, const char *key, const char *value);

/* Returns the field whose name is one typing error away from the word, or NULL. */
const struct atl_field *atl_codec_text_similar(const struct atl_message *table, const char *word);

/* Warns about the current line. The warning shows its first word only, because the rest may be a secret. */
void atl_codec_text_warn(struct atl_codec_text_reader *text, const char *line, const char *reason);
void atl_codec_text_warn_unknown(struct atl_codec_text_reader *text, const struct atl_codec_pair *pair);

struct atl_codec_text_writer {
    struct atl_buf *out;
    const char *before;  /* written before the key */
    const char *between; /* written between key and value */
    const struct atl_section *section;
    const char *skip[2]; /* fields that are written elsewhere, or NULL */
};

void atl_codec_text_write_fields(const struct atl_codec_text_writer *writer, const struct atl_message *table,
                                 const ProtobufCMessage *message);
void atl_codec_text_write_unknown(const struct atl_codec_text_writer *writer,
                                  const struct atl_message *table);

#endif
