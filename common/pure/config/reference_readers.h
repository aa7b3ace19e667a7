/* Private to references.c: a reader for each form of file. */
#ifndef ATL_PURE_REFERENCE_READERS_H
#define ATL_PURE_REFERENCE_READERS_H

#include "pure/config/references.h"

struct atl_link_reader {
    /* Adds the objects and the records. Returns false if the file is not text. */
    bool (*read)(struct atl_linked_file *file, const char *bytes, size_t size);
    /* Gives the content the changed message of a record. May be NULL. */
    void (*update)(struct atl_record *record);
    void (*write)(struct atl_linked_file *file, struct atl_buf *out); /* may be NULL */
    const struct atl_message *tables[5]; /* of its records, besides the format's */
    uint64_t defines;                    /* besides the format's kind */
};

const struct atl_link_reader *atl_link_reader_of(const struct atl_file_kind *format);
/* Returns the new entry, which has its acl_path if the objects of the file have permissions. */
struct atl_object *atl_linked_file_define(struct atl_linked_file *file, enum atl_object_kind kind,
                                          const char *name);
/* Adds a record with its references. */
void atl_linked_file_add(struct atl_linked_file *file, struct atl_record record);
void atl_linked_file_add_firewall(struct atl_linked_file *file, struct atl_fw_file *firewall);

#endif
