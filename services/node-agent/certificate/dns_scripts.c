/* Finds the scripts of the DNS APIs: the administrator's own, and those of an installed acme.sh. */
#include <fnmatch.h>
#include <unistd.h>

#include "certificate/acme.h"
#include "core/dns_api.h"

/* The folders of Debian's package, and of acme.sh's own installer. */
static const char *const acme_homes[] = {"/usr/share/acme.sh", "/usr/local/share/acme.sh", "/root/.acme.sh"};

static const char *find_file(struct atl_oneshot *call, const char *folder, const char *name)
{
    const char *path = folder != NULL ? atl_arena_format(call->arena, "%s/%s", folder, name) : NULL;
    return path != NULL && access(path, R_OK) == 0 ? path : NULL;
}

static const char *find_acme_home(struct atl_oneshot *call)
{
    for (size_t i = 0; i < ATL_COUNT(acme_homes); i++)
        if (find_file(call, acme_homes[i], "acme.sh") != NULL)
            return acme_homes[i];
    return NULL;
}

struct node_dns_script node_find_dns_script(struct atl_oneshot *call, const char *api)
{
    const char *name = atl_arena_format(call->arena, "dns_%s.sh", api);
    const char *home = find_acme_home(call);
    const char *acme = find_file(call, home, "acme.sh");
    const char *own = find_file(call, NODE_DNS_SCRIPTS, name);
    if (own != NULL)
        return (struct node_dns_script){own, find_file(call, NODE_DNS_SCRIPTS, "library.sh") ?: acme};
    return (struct node_dns_script){find_file(call, find_file(call, home, "dnsapi"), name), acme};
}

static void add_apis(struct atl_oneshot *call, const char *folder, struct atl_list *apis)
{
    const struct atl_list names = folder != NULL ? node_list_folder(call, folder) : (struct atl_list){0};
    for (size_t i = 0; i < names.count; i++)
        if (fnmatch("dns_?*.sh", names.items[i], 0) == 0)
            atl_list_add(apis,
                         atl_arena_strndup(call->arena, names.items[i] + strlen("dns_"),
                                           strlen(names.items[i]) - strlen("dns_.sh")),
                         call->arena);
}

struct atl_list node_list_dns_apis(struct atl_oneshot *call)
{
    struct atl_list apis = {0};
    add_apis(call, NODE_DNS_SCRIPTS, &apis);
    add_apis(call, find_file(call, find_acme_home(call), "dnsapi"), &apis);
    return apis;
}
