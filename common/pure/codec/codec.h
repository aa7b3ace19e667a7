/*
 * The codec converts a message between five formats: REST parameters (query, form, JSON body), protobuf
 * (through protobuf-c), JSON answers, property strings and configuration text. The tables of contract.h drive
 * it; there is no code per message.
 *
 * Decoded data lives in the caller's arena. The only state is the cache of compiled patterns. Invalid input
 * never triggers an assertion: the codec reports every fault, not only the first, as an entry in `errors`
 * that names the parameter.
 */
#ifndef ATL_PURE_CODEC_H
#define ATL_PURE_CODEC_H

#include "pure/base/arena.h"
#include "pure/base/buf.h"
#include "pure/base/error.h"
#include "pure/codec/contract.h"

/* --- parameters --- */

struct atl_param {
    const char *name;
    const char *value; /* as text, also for JSON numbers and booleans; NULL for JSON null (not given) */
};

/* Splits application/x-www-form-urlencoded text (query or body) on & and ;, decoding %XX and +.
 * Errors: ATL_E_INVALID bad escape, NUL or bad UTF-8 in a value; ATL_E_LIMIT more than 1024 pairs. */
enum atl_code atl_form_params(const char *text, size_t length, struct atl_arena *arena,
                              struct atl_param **ret_params, size_t *ret_count, struct atl_error *err);

/* Reads a JSON object into the same list: arrays become repeated names, nested objects are refused.
 * Depth, size and UTF-8 are checked; duplicate keys are kept, so that decoding can refuse them. */
enum atl_code atl_json_params(const char *text, size_t length, struct atl_arena *arena,
                              struct atl_param **ret_params, size_t *ret_count, struct atl_error *err);

/*
 * Makes a message out of parameters: types, booleans (0 1 yes no on off true false), numbers, lists, numbered
 * names, aliases, inlined messages, property strings. Unknown and duplicate names are errors ("is not defined
 * in schema", "duplicate parameter"). The values of a repeated list parameter are joined with commas. Does
 * not check limits: atl_validate() does. Errors: ATL_E_INVALID, with every fault in errors; the message is
 * then NULL.
 */
enum atl_code atl_params_decode(const struct atl_message *table, const struct atl_param *params, size_t count,
                                struct atl_arena *arena, ProtobufCMessage **ret_message,
                                struct atl_errors *errors);

/* The inverse, for clients: a message as parameters, canonical order, property strings as text. */
void atl_params_encode(const struct atl_message *table, const ProtobufCMessage *message,
                       struct atl_arena *arena, struct atl_param **ret_params, size_t *ret_count);

/* Appends name=value&... with the needed escapes. */
void atl_form_encode(const struct atl_param *params, size_t count, struct atl_buf *out);

/*
 * Checks required fields, limits, lengths, closed sets, patterns, formats, `requires`, numbered indexes and
 * unimplemented fields, in all nested messages.
 * Errors: ATL_E_INVALID; ATL_E_UNIMPLEMENTED if the only faults are known but unimplemented parameters. In
 * both cases, `errors` names the parameters.
 */
enum atl_code atl_validate(const struct atl_message *table, const ProtobufCMessage *message,
                           struct atl_errors *errors);

/* --- JSON answers --- */

/*
 * Appends the JSON of an answer's `data`: an object, list, bare value, null or map. Booleans become 1 or 0,
 * property strings become text, and numbered fields are flattened. Secrets and only_in fields are omitted.
 * The additional fields of a LIST are appended to `siblings` (may be NULL), each as `,"total":3`.
 */
void atl_json_encode(const struct atl_message *table, const ProtobufCMessage *message, struct atl_buf *out,
                     struct atl_buf *siblings);

/* A handler puts this in place of a secret to show that one is set. It is the only secret that is written. */
#define ATL_SECRET_MASK "**********"

/* Appends a JSON string with its quotes; bytes that are not UTF-8 become U+FFFD. */
void atl_json_string(struct atl_buf *out, const char *text, size_t length);

/* The inverse of atl_json_encode for clients (the command line): reads the data of an answer back. Unknown
 * keys are skipped. */
enum atl_code atl_json_decode(const struct atl_message *table, const char *text, size_t length,
                              struct atl_arena *arena, ProtobufCMessage **ret_message, struct atl_error *err);

/* --- property strings --- */

/* `key=value,key=value` with a default key, aliases and key aliases. `field` names the parameter in errors.
 */
enum atl_code atl_property_decode(const struct atl_message *table, const char *text, const char *field,
                                  struct atl_arena *arena, ProtobufCMessage **ret_message,
                                  struct atl_errors *errors);
/* Canonical: the default key first and bare, then the order of the proto. A message with a key_order field
 * keeps the order and the keys that it was read with. */
void atl_property_encode(const struct atl_message *table, const ProtobufCMessage *message,
                         struct atl_buf *out);

/* --- configuration text --- */

/*
 * A section of a guest file consists of `key: value` lines; leading `#` lines form the field `description`.
 * Lines that the table does not know, including raw `lxc.*` lines, are kept in order in `unknown`. A single
 * line never makes decoding fail: a line with an invalid value is kept in `unknown` and reported in errors
 * (may be NULL) as a warning.
 */
struct atl_line {
    const char *key;
    const char *value;
    /* The value that the setting `key` had when the line was read ("" for none), or NULL. The line is
     * written back only while the setting has that value. */
    const char *setting;
};
struct atl_section {
    const char *name; /* "" for the first, "PENDING", "special:cloudinit", a snapshot's name */
    ProtobufCMessage *message;
    struct atl_line *unknown;
    size_t unknown_count;
    struct atl_line *commented; /* settings that have a comment after the value, as they were written */
    size_t commented_count;
    uint32_t line; /* line number of the header, from 1; 0: none */
};

enum atl_code atl_guest_decode(const struct atl_message *table, const char *text, size_t length,
                               struct atl_arena *arena, struct atl_section **ret_sections, size_t *ret_count,
                               struct atl_errors *errors);
void atl_guest_encode(const struct atl_message *table, const struct atl_section *sections, size_t count,
                      struct atl_buf *out);
/* Removes all unknown lines with this key. Returns the last value, or NULL. */
const char *atl_section_remove(struct atl_section *section, const char *key);
/* Inserts a line before the unknown lines. The array lives in the arena; key and value are borrowed. */
void atl_section_add(struct atl_section *section, const char *key, const char *value,
                     struct atl_arena *arena);

/*
 * A section file (storage.cfg, jobs.cfg): `type: id`, then indented `key value` lines. One table serves all
 * types; the type and id are the fields named `type_field` and `id_field` of the message.
 */
enum atl_code atl_sections_decode(const struct atl_message *table, const char *type_field,
                                  const char *id_field, const char *text, size_t length,
                                  struct atl_arena *arena, struct atl_section **ret_sections,
                                  size_t *ret_count, struct atl_errors *errors);
void atl_sections_encode(const struct atl_message *table, const char *type_field, const char *id_field,
                         const struct atl_section *sections, size_t count, struct atl_buf *out);

/* --- fields by name, for pure code that walks messages --- */

/* Is the parameter given? Numbered: `net0`, or `net` for any of them. */
bool atl_message_given(const struct atl_message *table, const ProtobufCMessage *message, const char *name);
/* Does a list of settings ("delete", "revert": format pve-configid-list) name it? `net0`, or `net` for any.
 */
bool atl_message_lists(const struct atl_message *table, const ProtobufCMessage *message, const char *name);

/* The parameter as text ("100", "pve1", a property string), or NULL if it is not given. */
const char *atl_message_text(const struct atl_message *table, const ProtobufCMessage *message,
                             const char *name, struct atl_arena *arena);

/* Do two texts give the parameter the same value? The order of keys in a property string does not count. */
bool atl_setting_same(const struct atl_message *table, const char *name, const char *one, const char *other);

/* Clears a field (delete=net0). Returns false if it was not given or is unknown. */
bool atl_message_clear(const struct atl_message *table, ProtobufCMessage *message, const char *name);

/* Copies every given field of `from` over `to` (same table), numbered ones slot by slot. Shallow: both must
 * live in arenas of the same life. */
void atl_message_merge(const struct atl_message *table, ProtobufCMessage *to, const ProtobufCMessage *from,
                       struct atl_arena *arena);

/* Empties the secret texts and bytes in all nested messages, in place. Returns false if there was none. */
bool atl_message_erase_secrets(const struct atl_message *table, ProtobufCMessage *message);

/* An allocator for protobuf_c_message_unpack() that takes from the arena and never frees. */
ProtobufCAllocator atl_arena_allocator(struct atl_arena *arena);

/* Unpacks into the arena. Returns NULL if the bytes are not a valid message of this type. */
ProtobufCMessage *atl_unpack(const struct atl_message *table, const void *bytes, size_t size,
                             struct atl_arena *arena);

#endif
