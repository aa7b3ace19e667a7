/*
 * Parses and changes storage.cfg.
 *
 * All functions are pure, and their results live in the arena. The file is a list of sections:
 *     dir: local
 *             path /var/lib/vz
 *             content iso,vztmpl
 * Sections with unknown types or keys are kept unchanged.
 */
#ifndef STORAGE_CORE_CONFIG_H
#define STORAGE_CORE_CONFIG_H

#include "atoll/storage/v1/storage.pb-c.h"
#include "core/volume.h"
#include "pure/codec/codec.h"
#include "pure/config/collection.h"
#include "pure/formats/warnings.h"
#include "pure/storage/storage_types.h"

constexpr int STORAGE_STORAGES_MAX = 256; /* no more can be added; a longer file is still read */

enum storage_preallocation {
    STORAGE_PREALLOCATE_OFF,
    STORAGE_PREALLOCATE_METADATA,
    STORAGE_PREALLOCATE_FALLOC,
    STORAGE_PREALLOCATE_FULL,
};

/* How the agent reaches the data. */
enum storage_access {
    STORAGE_DIRECT,     /* by itself */
    STORAGE_MOUNTED,    /* as files, after storage-worker has mounted them */
    STORAGE_DEVICES,    /* as devices, which storage-worker manages; the names of the volumes are plain */
    STORAGE_SUBVOLUMES, /* by itself, but storage-worker manages the raw volumes and the folders */
};

/* These return bits 1 << enum storage_content, and 1 << enum storage_format, for a list in the table of
 * types. */
uint32_t storage_contents_of(const char *list);
uint32_t storage_formats_of(const char *list);

struct storage_key {
    const char *text; /* of the key file */
    bool is_retired;  /* no storage uses it for new backups */
};

/* All encryption keys of the cluster. */
struct storage_keyring {
    struct storage_key *keys;
    size_t count;
    size_t capacity;
    bool is_read; /* the storages have their secrets */
};

/* Each text may be NULL. */
struct storage_secrets {
    const char *password;
    const char *key;           /* the key file for new backups */
    const char *master_pubkey; /* PEM */
    const struct storage_keyring *keyring;
    const char *credential; /* for storage-worker; "": the storage has none; NULL: it was not read */
};

/* One storage with defaults filled in. */
struct storage_definition {
    const char *id;
    const char *type_name;
    const struct atl_storage_type *type; /* NULL: unknown type */
    const char *path;                    /* absolute, or NULL */
    uint32_t contents;                   /* bits */
    const char *content_text;            /* "images,iso" */
    bool shared;
    bool disabled;
    bool create_base; /* create the folder at `path` if it is missing */
    bool create_subdirs;
    const char *mountpoint; /* must be mounted for the storage to be active; NULL: no check */
    bool notices_mount;     /* is_mountpoint is not set, so the node remembers the mount that holds `path` */
    enum storage_preallocation preallocation;
    uint32_t formats; /* those of the type, and qcow2 for chains */
    enum storage_format default_format;
    const char *dirs[STORAGE_CONTENTS];     /* folder of each content below path; NULL: none */
    const char *nodes;                      /* list, or NULL: all */
    const struct storage_definition *below; /* has the volume of the setting `base`; may be NULL */
    const Atoll__Storage__V1__Entry *entry;
    struct storage_secrets secrets; /* empty after storage_config_read(); see secrets.h */
};

struct storage_config {
    struct atl_objects file;             /* message: Entry */
    struct storage_definition *storages; /* same order and count */
    size_t count;
    struct storage_keyring *keyring;
    char *text; /* the file as UTF-8 */
};

/*
 * Parses storage.cfg; text is NULL if the file is missing. Invalid lines and sections are kept and are not
 * fatal. Errors: ATL_E_STATE the file is not text.
 */
enum atl_code storage_config_read(const char *text, size_t length, struct atl_arena *arena,
                                  struct storage_config *ret_config, struct atl_error *err);

/* Adds a warning for each setting that the codec accepts but the storage's type cannot use. */
void storage_config_check(const struct storage_config *config, struct atl_warnings *warnings);

/* Returns the storage with this id, or NULL. */
const struct storage_definition *storage_config_find(const struct storage_config *config, const char *id);

/* Errors: ATL_E_ABSENT "storage 'x' does not exist". */
enum atl_code storage_config_require(const struct storage_config *config, const char *id,
                                     const struct storage_definition **ret_storage, struct atl_error *err);

/* STORAGE_DIRECT for an unknown type. */
enum storage_access storage_access_of(const struct storage_definition *storage);

/* True if storage-worker manages the volume. */
bool storage_manages(const struct storage_definition *storage, const struct storage_volume *volume);
/* Returns the format in which the storage sends the volume with its snapshots, or NULL. */
const char *storage_stream_of(const struct storage_definition *storage, const struct storage_volume *volume);

bool storage_is_on_node(const struct storage_definition *storage, const char *node);
bool storage_supports_content(const struct storage_definition *storage, enum storage_content content);

enum storage_transfer {
    STORAGE_CLONING,
    STORAGE_MIGRATING,
    STORAGE_RESTORING
}; /* an import counts as a clone */

/* The lower of limit_bytes_s and the storage's bwlimit, in bytes/s. 0 means no limit. storage may be NULL. */
uint64_t storage_bandwidth_limit(const struct storage_definition *storage, enum storage_transfer transfer,
                                 uint64_t limit_bytes_s);

/* Errors: ATL_E_STATE the source of an import may still use the storage. */
enum atl_code storage_check_may_delete(const struct storage_definition *storage, struct atl_error *err);

/*
 * Checks that the node can use the storage for this content type (STORAGE_CONTENTS: any).
 * Errors, in this order: ATL_E_STATE "storage 'x' is disabled", "... is not available on node 'y'";
 * ATL_E_UNIMPLEMENTED no driver for its type; ATL_E_INVALID (field) unsupported content type.
 */
enum atl_code storage_check_usable(const struct storage_definition *storage, const char *node,
                                   enum storage_content content, const char *field, struct atl_error *err);

/*
 * Outputs of the three functions below: the new text of the file, and an error for each invalid parameter.
 * Errors: ATL_E_INVALID; ATL_E_EXISTS "storage ID 'x' already defined"; ATL_E_ABSENT; ATL_E_CONFLICT digest
 * mismatch; ATL_E_UNIMPLEMENTED the type has no driver.
 */
struct storage_change {
    struct atl_buf *ret_text;
    struct atl_errors *errors;
    struct atl_error *err;
};
enum atl_code storage_config_add(const struct storage_config *config,
                                 const Atoll__Storage__V1__CreateRequest *request, struct atl_arena *arena,
                                 const struct storage_change *change);
enum atl_code storage_config_change(const struct storage_config *config,
                                    const Atoll__Storage__V1__UpdateRequest *request, struct atl_arena *arena,
                                    const struct storage_change *change);
enum atl_code storage_config_remove(const struct storage_config *config, const char *id,
                                    const struct storage_change *change);

/* Returns the storage's settings; they are empty if the section has none. */
const Atoll__Storage__V1__Config *storage_settings(const struct storage_definition *storage);

/* Returns the entry for the API, with `content` always set. The codec hides secrets. */
Atoll__Storage__V1__Entry *storage_api_entry(const struct storage_definition *storage, const char *digest,
                                             struct atl_arena *arena);

#endif
