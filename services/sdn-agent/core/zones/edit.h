/* Changes of the configuration that requests ask for, and the rows that answers show. */
#ifndef SDN_CORE_ZONES_EDIT_H
#define SDN_CORE_ZONES_EDIT_H

#include "atoll/sdn/v1/routing.pb-c.h"
#include "core/zones/config.h"

/* The change of one section. The request's parameters that the file's table knows become its settings. */
struct sdn_edit {
    enum atl_verb verb;
    enum sdn_config_file file;
    const char *name;                /* of the section */
    const char *type;                /* of a new zone or controller */
    const char *protocol;            /* of a fabric or its node; NULL: it stays */
    const struct atl_message *table; /* of the request */
    const ProtobufCMessage *request;
    uint8_t random[SDN_MAC_BYTES]; /* for the MAC address of a zone's gateways */
};

/* Returns the id of a subnet that is given by its id or as a network. The id begins with the zone of the
 * vnet. */
const char *sdn_subnet_name(const struct sdn_config *config, const char *vnet_name, const char *subnet,
                            struct atl_arena *arena);

/*
 * Changes the configuration, or leaves it as it was. A fault that other sections already have does not stop
 * the change, so that users can repair one section after the other.
 * Errors: ATL_E_INVALID; ATL_E_EXISTS; ATL_E_ABSENT; ATL_E_STATE the object is in use; ATL_E_CONFLICT digest.
 */
enum atl_code sdn_config_edit(struct sdn_config *config, const struct sdn_edit *edit, struct atl_arena *arena,
                              struct atl_error *err);

/* The change of one entry of a prefix list. */
struct sdn_prefix_edit {
    enum atl_verb verb;
    const char *list;
    uint32_t seq;                                       /* of the entry to change or remove */
    const Atoll__Sdn__V1__PrefixRuleSettings *settings; /* may be NULL */
    const char *deleted;                                /* names of settings, or NULL */
    const char *digest;
};

/* Like sdn_config_edit(). */
enum atl_code sdn_config_edit_prefix(struct sdn_config *config, const struct sdn_prefix_edit *edit,
                                     struct atl_arena *arena, struct atl_error *err);

/* --- rows.c --- */

/* Selects what an answer shows. */
struct sdn_view {
    const struct sdn_config *shown;   /* the files, or the applied configuration */
    const struct sdn_config *waiting; /* the files, if the rows show their difference from `shown`; or NULL */
    enum sdn_config_file file;
    const struct atl_message *table; /* of a row */
};

/* Returns the names of the view's sections in sorted order, followed by NULL. */
const char *const *sdn_view_names(const struct sdn_view *view, struct atl_arena *arena);
/* Returns the newest form of the section, or NULL. */
const struct atl_section *sdn_view_section(const struct sdn_view *view, const char *name);
/* Returns NULL if the view has no such section. */
ProtobufCMessage *sdn_view_row(const struct sdn_view *view, const char *name, struct atl_arena *arena);
/* True if a section was added, changed or removed. */
bool sdn_config_differs(const struct sdn_config *one, const struct sdn_config *other);

#endif
