/*
 * Parses volume ids into content type, format, owner and file name.
 *
 * An id is STORAGE:NAME. NAME is one of
 *     100/vm-100-disk-0.qcow2    a disk (base-...: template disk; subvol-100-disk-0.subvol: folder)
 *     90/base-90-disk-0.qcow2/100/vm-100-disk-0.qcow2    a linked clone with its base volume
 *     vm-100-disk-0  base-90-disk-0/vm-100-disk-0    plain names: a device, and a linked clone of one
 *     subvol-100-disk-0  basevol-90-disk-0/subvol-100-disk-0    plain names of folders
 *     iso/debian.iso  vztmpl/x.tar.zst  snippets/x.yaml  import/x.qcow2  backup/vzdump-qemu-100-...
 *     backup/vm/100/2026-01-31T11:00:00Z    a snapshot in a backup store; `ct` for a container
 * The path of an accepted id always stays inside its content folder.
 */
#ifndef STORAGE_CORE_VOLUME_H
#define STORAGE_CORE_VOLUME_H

#include "pure/base/arena.h"
#include "pure/base/error.h"

enum storage_content {
    STORAGE_IMAGES,
    STORAGE_ROOTDIR,
    STORAGE_VZTMPL,
    STORAGE_ISO,
    STORAGE_BACKUP,
    STORAGE_SNIPPETS,
    STORAGE_IMPORT,
    STORAGE_NO_CONTENT, /* "none": the storage holds nothing */
    STORAGE_CONTENTS,
};

enum storage_format {
    STORAGE_RAW,
    STORAGE_QCOW2,
    STORAGE_VMDK,
    STORAGE_SUBVOL,
    STORAGE_ISO_IMAGE,
    STORAGE_TGZ,
    STORAGE_TXZ,
    STORAGE_TZST,
    STORAGE_TBZ2,
    STORAGE_TAR,
    STORAGE_VMA,
    STORAGE_OVA,
    STORAGE_OVF,
    STORAGE_SNIPPET,
    STORAGE_VDI,
    STORAGE_VHD,
    STORAGE_VHDX,
    STORAGE_GZIP,
    STORAGE_XZ,
    STORAGE_ZSTD,
    STORAGE_BZIP2,
    STORAGE_PBS_VM,
    STORAGE_PBS_CT,
    STORAGE_VMX,
    STORAGE_FORMATS,
};

constexpr int STORAGE_ID_MAX = 64;
constexpr int STORAGE_FILE_MAX = 200;
constexpr int STORAGE_NAME_MAX = 480;
constexpr int STORAGE_PATH_MAX = 1024;
constexpr int STORAGE_VMID_MIN = 100;
constexpr int STORAGE_VMID_MAX = 999999999;

/* "images", "iso", ... and back. */
const char *storage_content_to_text(enum storage_content content);
bool storage_content_from_text(const char *text, size_t length, enum storage_content *ret_content);

/* As the API shows it: "raw", "qcow2", "iso", "tzst" ... and back. */
const char *storage_format_to_text(enum storage_format format);
bool storage_format_from_text(const char *text, enum storage_format *ret_format);

/* Derives the format from a file extension. Returns false if the content type does not allow it. */
bool storage_format_of_name(enum storage_content content, const char *file, enum storage_format *ret_format);

struct storage_volume {
    char storage[STORAGE_ID_MAX];  /* empty when only a name was parsed */
    char name[STORAGE_NAME_MAX];   /* the part after the colon */
    char file[STORAGE_FILE_MAX];   /* last part of the name: the file, or a subvol's folder */
    char parent[STORAGE_NAME_MAX]; /* base volume of a linked clone, or empty */
    enum storage_content
        content; /* STORAGE_IMAGES for disks of both kinds of guests; STORAGE_ROOTDIR for a subvol */
    enum storage_format format;
    uint32_t vmid; /* owner; 0: none */
    bool base;     /* a template's disk */
    bool is_plain; /* the name has no folder, and no extension but .qcow2 */
};

/*
 * Parses STORAGE:NAME; `text` may contain any bytes. field names the parameter in the error.
 * Errors: ATL_E_INVALID, with the expected syntax.
 */
enum atl_code storage_volume_parse(const char *text, const char *field, struct storage_volume *ret_volume,
                                   struct atl_error *err);

/* Parses NAME alone; ret_volume->storage is empty. Errors: as above. */
enum atl_code storage_volume_parse_name(const char *name, const char *field,
                                        struct storage_volume *ret_volume, struct atl_error *err);

/* Returns STORAGE:NAME, in the arena. */
const char *storage_volume_to_text(const struct storage_volume *volume, struct atl_arena *arena);

/*
 * Builds the volume for a file in a content folder ("iso", "x.iso"). Images also need the owner's vmid.
 * Returns false for files that lists omit: hidden, temporary or with an unknown extension.
 */
bool storage_volume_of_file(enum storage_content content, uint32_t vmid, const char *file,
                            struct storage_volume *ret_volume);

/*
 * Builds the volume for a plain name such as "vm-100-disk-0". Returns false for names that lists omit: those
 * without an owner, and those of scratch volumes.
 */
bool storage_volume_of_plain(const char *file, struct storage_volume *ret_volume);

/* A scratch volume has the plain name vm-ID-scratch.atoll.TAG, or subvol-... if it is a folder. */
bool storage_name_is_scratch(const char *file);
/* Returns false if the tag is invalid or too long. */
bool storage_volume_of_scratch(const char *storage, uint32_t vmid, bool is_folder, const char *tag,
                               struct storage_volume *ret_volume);

/* True if the file name has the id of the guest whose folder holds it. */
bool storage_volume_names_owner(const struct storage_volume *volume);

/* True for a backup in a backup store. Its `file` is its time. */
bool storage_volume_is_store_backup(const struct storage_volume *volume);
/* Return a backup's kind of guest ("qemu", "lxc"), and the format that the API shows ("vma.zst", "pbs-vm").
 */
const char *storage_backup_kind(const struct storage_volume *volume);
const char *storage_volume_format(const struct storage_volume *volume);
/* Returns the format that the details of a volume show. A file that is no disk image counts as "raw". */
const char *storage_volume_image_format(const struct storage_volume *volume);

/* Returns the volume as a linked clone if its backing file is a base volume, and otherwise unchanged. */
struct storage_volume storage_volume_with_base(const struct storage_volume *volume, const char *backing);

/* Names the base volume that a disk becomes. Errors: ATL_E_INVALID a linked clone, or an unusual name. */
enum atl_code storage_volume_as_base(const struct storage_volume *volume, struct storage_volume *ret_base,
                                     struct atl_error *err);
/* Names `clone` as a linked clone of `base`. Errors: ATL_E_INVALID the name is too long. */
enum atl_code storage_volume_link(const struct storage_volume *base, const struct storage_volume *clone,
                                  struct storage_volume *ret_volume, struct atl_error *err);

/* True for 1..199 bytes of UTF-8 without control bytes, slashes, ',', ';', or a leading '.' or '-'. */
bool storage_file_name_ok(const char *file);

/*
 * Builds the volume name of an upload. All bytes except letters of any script, digits and _.- become '_'.
 * Errors: ATL_E_INVALID (field "filename") the name contains a folder, is hidden, is too long, or has the
 * wrong extension for the content type.
 */
enum atl_code storage_upload_name(enum storage_content content, const char *filename,
                                  struct storage_volume *ret_volume, struct atl_error *err);

#endif
