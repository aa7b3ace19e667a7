/*
 * Generates the files inside a container for its hostname, network and initial password, each from its old
 * text. The set of files depends on the ostype. Unmanaged guests get only the password and SSH keys.
 */
#ifndef COMPUTE_CORE_CT_SETUP_H
#define COMPUTE_CORE_CT_SETUP_H

#include "atoll/lxc/v1/helper.pb-c.h"
#include "pure/base/arena.h"

struct compute_ct_file {
    const char *path;   /* absolute inside the container */
    const char *folder; /* created if missing, with mode 0700 (0755 if not secret); NULL: must exist */
    uint32_t mode;      /* for a new file; an existing file keeps its mode */
    bool only_existing; /* do not create a missing file */
    bool secret;
    bool is_in_home;  /* see compute_ct_setup_move_home() */
    const char *copy; /* an outdated copy of the file; removed unless it is a link. May be NULL. */
};

constexpr int COMPUTE_CT_FILES_MAX = 112;
constexpr int COMPUTE_CT_FILE_BYTES = 1 << 20;

/* Lists the files to update, in order. `files` has COMPUTE_CT_FILES_MAX entries. Returns the number used. */
size_t compute_ct_setup_files(const Atoll__Lxc__V1__Setup *setup, struct atl_arena *arena,
                              struct compute_ct_file *files);

/*
 * Moves a file from /root to the home folder that the text of /etc/passwd gives to root. Returns that folder.
 */
const char *compute_ct_setup_move_home(struct compute_ct_file *file, const char *passwd,
                                       struct atl_arena *arena);

/* True if the setup changes nothing inside the guest, whichever files the guest has. */
bool compute_ct_setup_is_empty(const Atoll__Lxc__V1__Setup *setup, struct atl_arena *arena);

/*
 * Returns the new text of one of these files, in the arena, or NULL if the file needs no change.
 * old   the current text, NUL-terminated; NULL if the file is missing
 */
const char *compute_ct_setup_text(const Atoll__Lxc__V1__Setup *setup, const char *path, const char *old,
                                  struct atl_arena *arena);

/*
 * Returns the guest's network service for Setup.network: "ifupdown", "networkd", "ifcfg", "keyfile"
 * (NetworkManager) or "wicked". It is the first one of the ostype that is installed; NULL if there is none.
 * exists   tells whether the guest has a file
 */
const char *compute_ct_setup_network(const char *ostype, bool (*exists)(const char *path));

/* Are network files written for this kind of system? */
bool compute_ct_setup_writes_net(const char *ostype);

/*
 * Returns the ostype of a guest, or NULL. The texts of its files os-release and lsb-release may be "".
 * exists   tells whether the guest has a file
 */
const char *compute_ct_setup_ostype(const char *os_release, const char *lsb_release,
                                    bool (*exists)(const char *path));

/* Internal; implemented in setup_section.c. A section lies between the marks of Atoll or of Proxmox VE. */
/* Returns `old` itself, which may be NULL, if it has no section. */
const char *compute_ct_setup_without_sections(const char *old, struct atl_arena *arena);
/* Returns a section with these lines, followed by `rest`, which may be NULL. */
const char *compute_ct_setup_with_section(const char *lines, const char *rest, struct atl_arena *arena);

/* Internal; implemented in setup_net.c. */
size_t compute_ct_setup_net_files(const Atoll__Lxc__V1__Setup *setup, struct atl_arena *arena,
                                  struct compute_ct_file *files, size_t capacity);
const char *compute_ct_setup_net_text(const Atoll__Lxc__V1__Setup *setup, const char *path, const char *old,
                                      struct atl_arena *arena);

#endif
