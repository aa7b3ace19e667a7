/* Judges /etc/hosts and /etc/mailname. A host that neither file names is fine, because DNS may know it. */
#include "core/host_name.h"

#include <string.h>
#include <strings.h>

#include "pure/base/text.h"
#include "pure/formats/ip.h"
#include "pure/formats/lines.h"

#define DEBIAN_OWN_ADDRESS "127.0.1.1" /* Debian gives it to the name of a host without a fixed address */

struct hosts_summary {
    bool has_name;
    bool has_own_address;        /* for that name */
    const char *foreign_address; /* for that name */
    const char *old_name;
};

static char *cut_domain(const char *name, struct atl_arena *arena)
{
    return atl_text_lower(atl_arena_strndup(arena, name, strcspn(name, ". \t\r\n")));
}

static void read_hosts_line(char *line, const struct node_host_names *host, struct hosts_summary *summary,
                            struct atl_arena *arena)
{
    struct atl_ip ip;
    char address[ATL_IP_TEXT_MAX];
    line[strcspn(line, "#")] = '\0';
    const char *first = atl_text_item(&line, "");
    if (first == NULL || !atl_ip_from_text(first, strcspn(first, "%"), &ip))
        return;
    atl_ip_to_text(&ip, address);
    const bool is_loopback = atl_text_begins(address, "127.") || strcmp(address, "::1") == 0;
    const bool is_own = !is_loopback && atl_list_has(&host->addresses, address);

    for (const char *name; (name = atl_text_item(&line, "")) != NULL;) {
        const char *label = cut_domain(name, arena);
        if (strcasecmp(label, host->name) == 0) {
            summary->has_name = true;
            summary->has_own_address |= is_own;
            summary->foreign_address = is_own || is_loopback ? summary->foreign_address : first;
        } else if (is_own || strcmp(address, DEBIAN_OWN_ADDRESS) == 0 || atl_list_has(&host->known, label)) {
            summary->old_name = summary->old_name ?: name;
        }
    }
}

static void add_old_name(struct node_findings *findings, const char *path, const char *old_name,
                         const char *name)
{
    node_add_finding(findings, &(struct node_finding){.check = &node_hosts_old_name,
                                                      .subject = atl_path_name(path),
                                                      .words = {path, old_name, name}});
}

void node_judge_host_name(struct node_findings *findings, const struct node_host_names *host)
{
    struct atl_arena *arena = findings->arena;
    struct hosts_summary summary = {0};
    char *rest = atl_arena_strdup(arena, host->hosts);
    for (char *line; (line = strsep(&rest, "\r\n")) != NULL;)
        read_hosts_line(line, host, &summary, arena);
    if (!summary.has_name && summary.old_name != NULL)
        add_old_name(findings, "/etc/hosts", summary.old_name, host->name);
    if (!summary.has_own_address && summary.foreign_address != NULL)
        node_add_finding(findings, &(struct node_finding){.check = &node_hosts_old_address,
                                                          .subject = "address",
                                                          .words = {host->name, summary.foreign_address}});

    /* The mail name may also be a domain, so only a former host name counts. */
    const char *label = cut_domain(host->mailname, arena);
    if (strcasecmp(label, host->name) != 0 && atl_list_has(&host->known, label))
        add_old_name(findings, "/etc/mailname",
                     atl_arena_strndup(arena, host->mailname, strcspn(host->mailname, " \t\r\n")),
                     host->name);
}
