/* The changes that requests make to a file. */
#ifndef SDN_CORE_FIREWALL_EDIT_H
#define SDN_CORE_FIREWALL_EDIT_H

#include "atoll/firewall/v1/firewall.pb-c.h"
#include "atoll/firewall/v1/rules.pb-c.h"
#include "core/firewall/chain.h"

enum sdn_fw_subject {
    SDN_FW_OF_OPTIONS,
    SDN_FW_OF_RULE,
    SDN_FW_OF_ALIAS,
    SDN_FW_OF_SET,
    SDN_FW_OF_ENTRY,
    SDN_FW_OF_GROUP,
    SDN_FW_SUBJECTS
};

/* The parameters of a request. A member is NULL or false if the request lacks it. */
struct sdn_fw_params {
    enum sdn_fw_subject subject;
    enum atl_fw_scope scope;
    const char *owner; /* of the file: a node, a guest's id or a vnet */
    bool is_container;

    const char *group;
    const char *name; /* of an alias or a set */
    const char *pos;
    const char *cidr;

    const char *rename;
    const char *comment; /* "" removes it */
    const char *deleted;
    const char *digest;
    bool is_nomatch;
    bool removes_entries; /* a set may be deleted with its entries */
    bool moves;
    uint32_t move_to;
    const Atoll__Firewall__V1__Rule *rule;
    const ProtobufCMessage *options; /* of atl_fw_options_table() */
    const Atoll__Firewall__V1__Guard *guard;

    const char *ref_type;
    const Atoll__Firewall__V1__LogFilter *filter;
    const Atoll__Firewall__V1__ExplainRequest *question;
};

/* A request and the file that it concerns. */
struct sdn_fw_request {
    struct sdn_fw_context context;
    struct atl_fw_file *file;
    const struct sdn_fw_params *params;
    bool is_command;               /* it comes from the program atoll, and not over REST */
    struct atl_coded_texts faults; /* of the rows of its answer */
};

/* Returns a parameter without its outer blanks, or NULL if it is missing or empty. */
const char *sdn_fw_trim(const struct sdn_fw_request *request, const char *text);
/* Returns a part of the request's rule as it was given, or NULL. */
const char *sdn_fw_given_part(const struct sdn_fw_params *params, enum atl_fw_key key);
/* True if a new rule with these parameters is in force. Without `enable`, only a DROP or a REJECT is. */
bool sdn_fw_new_rule_is_on(const struct sdn_fw_params *params, uint32_t format);
/* Finds the section with the request's rules, aliases or entries. Errors: ATL_E_ABSENT a set or group. */
enum atl_code sdn_fw_request_section(const struct sdn_fw_request *request,
                                     struct atl_fw_section **ret_section, struct atl_error *err);
/* Finds the rule, alias or entry that it names. The section may be NULL. Errors: ATL_E_ABSENT. */
enum atl_code sdn_fw_request_entry(const struct sdn_fw_request *request, const struct atl_fw_section *section,
                                   size_t *ret_at, struct atl_error *err);

/* An alias, set or group that an edit has renamed or removed. */
struct sdn_fw_renaming {
    enum atl_fw_part part;
    enum atl_fw_scope scope;
    const char *old_name; /* NULL: there is none */
    const char *new_name; /* NULL: it was removed */
    bool may_be_in_use;   /* an empty set was removed; Terraform replaces a set that way */
};

/*
 * Changes the request's file; discard the file after an error. `random` is for the id of a new rule.
 * Errors: ATL_E_INVALID; ATL_E_ABSENT; ATL_E_EXISTS; ATL_E_STATE not empty; ATL_E_CONFLICT digest.
 */
enum atl_code sdn_fw_edit(struct sdn_fw_request *request, enum atl_verb verb, uint32_t random,
                          struct sdn_fw_renaming *ret_renaming, struct atl_error *err);

/* Gives the file's references the new name, if there is one. Returns the line of the first, or 0 (users.c).
 */
uint32_t sdn_fw_rename_users(struct atl_fw_file *file, const struct sdn_fw_renaming *renaming,
                             struct atl_arena *arena);

#endif
