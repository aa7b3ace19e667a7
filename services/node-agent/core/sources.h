/* Reads and changes APT's lists of repositories, in both formats of sources.list(5). Results live in the
 * arena. */
#ifndef NODE_CORE_SOURCES_H
#define NODE_CORE_SOURCES_H

#include "atoll/node/v1/apt.pb-c.h"
#include "pure/base/arena.h"
#include "pure/base/error.h"

struct node_source {
    Atoll__Node__V1__Repository *repository;
    size_t line;            /* its only or first line, from 0 */
    size_t switch_line;     /* the line of the field Enabled; SIZE_MAX: none */
    size_t components_line; /* the line in which its components begin; SIZE_MAX: none */
};

struct node_sources {
    bool is_deb822;
    char **lines;
    size_t line_count;
    struct node_source *entries;
    size_t count;
};

/*
 * Parses a list of repositories, and masks the logins in its URIs. Errors: ATL_E_INVALID, with the line
 * number.
 */
enum atl_code node_parse_sources(const char *text, bool is_deb822, struct atl_arena *arena,
                                 struct node_sources *ret_sources, struct atl_error *err);
/* Returns the file with one entry enabled or disabled. All other lines stay. */
char *node_switch_source(const struct node_sources *sources, size_t index, bool is_enabled,
                         struct atl_arena *arena);
/* Returns the file with a further component in an entry that has components. All other lines stay. */
char *node_add_component(const struct node_sources *sources, size_t index, const char *component,
                         struct atl_arena *arena);
/* True if the entry offers binary packages of this suite and component, from any origin. */
bool node_offers_suite(const Atoll__Node__V1__Repository *repository, const char *suite,
                       const char *component);
/* Returns how the names of the entry's files in /var/lib/apt/lists begin. */
char *node_list_prefix(const Atoll__Node__V1__Repository *repository, const char *suite,
                       struct atl_arena *arena);
/*
 * True if the entry is Debian's archive or a mirror of it. The origin in `release`, the text of its Release
 * file, decides. If APT has not fetched that file, pass "", and the address decides.
 */
bool node_is_debian_source(const Atoll__Node__V1__Repository *repository, const char *release);
/* Returns a suite of the entry that belongs to another release of Debian, or NULL. */
const char *node_find_foreign_suite(const Atoll__Node__V1__Repository *repository, const char *codename);
/* True if the entry offers packages of Proxmox, from its own servers or from a mirror. */
bool node_is_proxmox_source(const Atoll__Node__V1__Repository *repository);

#endif
