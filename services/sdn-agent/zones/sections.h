/* What a request for a zone, vnet, subnet, controller, fabric, prefix list or route map asks for. */
#ifndef SDN_ZONES_SECTIONS_H
#define SDN_ZONES_SECTIONS_H

#include "core/zones/edit.h"
#include "zones/state.h"

/* rpc_sections.c fills it from the parameters. A member is NULL or false if the method lacks it. */
struct sdn_section_request {
    struct sdn *sdn;
    struct atl_request *request;
    struct atl_arena *arena;
    const ProtobufCMessage *input;
    enum sdn_config_file file;
    const struct atl_message *row;
    bool is_member; /* it is about the nodes of fabrics, which share the file with them */

    const char *name;  /* of the section; a subnet may be named by its network */
    const char *vnet;  /* the vnet itself, or that of the subnets */
    const char *owner; /* the fabric of the nodes, or the route map of the entries */
    const char *type;  /* of a new section, or of those to list */
    bool is_pending;   /* show the changes that are not applied yet */
    bool is_running;   /* show the applied configuration */

    const char *lock_token;
    const char *protocol;
    const char *zone; /* that a vnet gets */
    const Atoll__Sdn__V1__ZoneSettings *zone_settings;
    const Atoll__Sdn__V1__SubnetSettings *subnet_settings;
    struct sdn_prefix_edit entry; /* for an entry of a prefix list; otherwise `list` is NULL */
};

/* --- sections_read.c --- */

/* Returns the name of the section that the request means in this configuration. */
const char *sdn_sections_name(const struct sdn_section_request *query, const struct sdn_config *config);
/* True if the section has the type, the vnet and the owner that the request names. */
bool sdn_sections_match(const struct sdn_section_request *query, const struct atl_section *section);

/* Warns the caller of the settings that have no effect. The section may be NULL or faulty. */
void sdn_sections_warn(struct atl_request *request, const struct sdn_config *config,
                       enum sdn_config_file file, const struct atl_section *section);

/* These answer the request, or return a failure. */
typedef enum atl_code sdn_sections_fn(const struct sdn_section_request *query, struct atl_error *err);
sdn_sections_fn sdn_sections_list, sdn_sections_get, sdn_sections_list_fabrics, sdn_sections_list_route_maps,
    sdn_sections_list_entries, sdn_sections_get_entry;
sdn_sections_fn sdn_sections_change; /* sections_change.c */

#endif
