/* Lists the realms in which an upgrade or import has turned a safe default off, until that is confirmed. */
#include "atoll/access/v1/realms.pb-c.h"
#include "health/checks.h"
#include "pure/base/text.h"

/* Returns NULL unless the section is a directory's realm. */
static const Atoll__Access__V1__ServerSettings *find_directory_settings(const Atoll__Access__V1__Realm *realm)
{
    if (realm == NULL || realm->realm == NULL || realm->settings == NULL)
        return NULL;
    return atl_text_is(realm->type, "ldap") || atl_text_is(realm->type, "ad") ? realm->settings->server
                                                                              : NULL;
}

static bool exposes_passwords(const Atoll__Access__V1__ServerSettings *server)
{
    const bool is_plain =
        server->mode != NULL ? atl_text_is(server->mode, "ldap") : server->has_secure && !server->secure;
    return is_plain || (server->has_verify && !server->verify);
}

static void report_realms(struct node_findings *findings, const struct node_check *check,
                          const struct atl_list *names)
{
    if (names->count > 0)
        node_add_finding(findings, &(struct node_finding){.check = check,
                                                          .subject = check->code,
                                                          .words = {node_name_some(names, findings->arena)}});
}

enum atl_code node_check_realms(struct atl_oneshot *call, struct node_checks *checks, struct atl_error *err)
{
    struct node_sections sections = {0};
    struct atl_list unprotected = {0};
    struct atl_list keeping = {0};
    ATL_TRY(node_read_sections(call, "domains.cfg", &sections, err));
    for (size_t i = 0; i < sections.count; i++) {
        const Atoll__Access__V1__Realm *realm = (const void *)sections.items[i].message;
        const Atoll__Access__V1__ServerSettings *server = find_directory_settings(realm);
        if (server == NULL || !server->unconfirmed)
            continue;
        if (exposes_passwords(server))
            atl_list_add(&unprotected, realm->realm, call->arena);
        if (server->has_disable_vanished && !server->disable_vanished)
            atl_list_add(&keeping, realm->realm, call->arena);
    }

    report_realms(&checks->cluster, &node_realm_unprotected, &unprotected);
    report_realms(&checks->cluster, &node_realm_keeps_departed, &keeping);
    return ATL_OK;
}
