/* datacenter.cfg as the API shows and changes it. Pure; everything lives in the arena that is given. */
#ifndef CONFIG_CORE_TREE_DATACENTER_H
#define CONFIG_CORE_TREE_DATACENTER_H

#include "atoll/cluster/v1/options.pb-c.h"
#include "pure/base/buf.h"
#include "pure/base/error.h"
#include "pure/codec/codec.h"

/* Parses the file and skips unreadable lines. text may be "". */
Atoll__Cluster__V1__Datacenter *config_datacenter_read(const char *text, size_t size,
                                                       struct atl_arena *arena);

/* Keeps only the options that every user may see: console, tags and the consent text. */
void config_datacenter_reduce(Atoll__Cluster__V1__Datacenter *options);

/* Adds the default prefix of MAC addresses, and gives the description the form that clients know. */
void config_datacenter_complete(Atoll__Cluster__V1__Datacenter *options, struct atl_arena *arena);

/* Returns the options that answers show as objects or lists. */
Atoll__Cluster__V1__OptionObjects *config_datacenter_objects(const Atoll__Cluster__V1__Datacenter *options,
                                                             struct atl_arena *arena);

/*
 * Writes the changed file: sets the given options, removes those in `delete`, and keeps lines that this
 * version does not know.
 * Errors: ATL_E_INVALID, with the parameters in `errors`; ATL_E_CONFLICT wrong digest; ATL_E_UNIMPLEMENTED.
 */
enum atl_code config_datacenter_change(const char *text, size_t size,
                                       const Atoll__Cluster__V1__SetOptionsRequest *params,
                                       struct atl_arena *arena, struct atl_buf *out,
                                       struct atl_errors *errors, struct atl_error *err);

#endif
