/*
 * The texts that config-store exchanges with atoll-rrd.
 *
 * A batch has one line for each object: "NAME" if its figures are unknown, otherwise "NAME +VALUES" if a
 * missing file is to be created, or "NAME =VALUES". VALUES are numbers or U, each after a colon. The last
 * line is "end". The result of a read has one line for each row: the time, then the VALUES.
 */
#ifndef CONFIG_CORE_METRICS_HISTORY_H
#define CONFIG_CORE_METRICS_HISTORY_H

#include "core/metrics/sample.h"
#include "core/tree/tree.h"
#include "pure/access/acl.h"
#include "pure/codec/contract.h"

constexpr int CONFIG_HISTORY_NAME_MAX = 200;

/* Appends "node-NODE", "guest-VMID" or "storage-NODE@STORAGE". A guest's name does not depend on its node. */
void config_history_name(struct atl_buf *out, enum config_kind kind, const char *node, const char *storage,
                         uint32_t vmid);
/* Returns false unless the name is that of a history and is safe as the name of a file. */
bool config_history_kind(const char *name, enum config_kind *ret_kind);

void config_history_write_line(const struct config_sample *sample, struct atl_buf *out);

struct config_history_line {
    const char *name;
    enum config_kind kind;
    bool create;
    const char *values; /* NULL: none */
};
/* Splits a line of a batch in place. Returns false if it is invalid. */
bool config_history_parse_line(char *line, struct config_history_line *ret_line);

/*
 * Parses the result of a read, in place, into a reply of the type NodeDataReply, GuestDataReply or
 * StorageDataReply, which must fit the kind.
 */
ProtobufCMessage *config_history_parse_rows(char *text, enum config_kind kind,
                                            const struct atl_message *reply, struct atl_arena *arena);

/* Returns the identities of the guests in the bin, whose histories must be kept, in the arena. */
struct atl_list config_history_binned_guests(const struct config_tree *tree, struct atl_arena *arena);

/* Appends the bytes as a JSON string with one character for each byte. */
void config_history_write_image(const char *bytes, size_t size, struct atl_buf *out);

#endif
