/* Changes the time zone, the resolver and /etc/hosts. */
#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "atoll/node/v1/host.msg.h"
#include "core/etc.h"
#include "io/fs.h"
#include "pure/base/text.h"
#include "system/system.h"

#define HOSTS_FILE      "/etc/hosts"
#define RESOLVER        "/etc/resolv.conf"
#define RESOLVED_FOLDER "/etc/systemd/resolved.conf.d"
constexpr atl_ns LOCK_TIMEOUT = 10 * ATL_SECOND;

static enum atl_code get_hosts(struct atl_oneshot *call, const Atoll__Node__V1__HostRequest *,
                               struct atl_error *err)
{
    auto reply = pb_node_get_hosts_reply_new(call->arena);
    ATL_TRY(node_read_file(call, HOSTS_FILE, &reply->data, err));
    reply->digest = node_digest(call, reply->data);
    call->output = &reply->base;
    return ATL_OK;
}

static enum atl_code set_hosts(struct atl_oneshot *call, const Atoll__Node__V1__SetHostsRequest *in,
                               struct atl_error *err)
{
    ATL_CLOSE_AT_EXIT int lock = -1;
    char *old_text = NULL;
    char *text = NULL;
    ATL_TRY(node_lock(call, "settings", LOCK_TIMEOUT, &lock, err));
    ATL_TRY(node_read_file(call, HOSTS_FILE, &old_text, err));
    ATL_TRY(node_check_digest(old_text, in->digest, err));
    ATL_TRY(node_check_hosts(in->data, old_text, call->node, call->arena, &text, err));
    return node_write_file(HOSTS_FILE, text, 0644, err);
}

static enum atl_code set_resolved(struct atl_oneshot *call, const char *search, const char *servers,
                                  struct atl_error *err)
{
    (void)mkdir(RESOLVED_FOLDER, 0755); /* it may exist */
    ATL_TRY(node_write_file(
        RESOLVED_FOLDER "/atoll.conf",
        atl_arena_format(call->arena, "[Resolve]\nDNS=\nDNS=%s\nDomains=\nDomains=%s\n", servers, search),
        0644, err));
    return node_control_unit(call, "systemd-resolved", ATL_UNIT_RESTART, err);
}

static enum atl_code set_dns(struct atl_oneshot *call, const Atoll__Node__V1__SetDnsRequest *in,
                             struct atl_error *err)
{
    ATL_CLOSE_AT_EXIT int lock = -1;
    char target[PATH_MAX] = "";
    char *old_text = NULL;
    const char *servers =
        atl_arena_format(call->arena, "%s %s %s", in->dns1 ?: "", in->dns2 ?: "", in->dns3 ?: "");
    ATL_TRY(node_lock(call, "settings", LOCK_TIMEOUT, &lock, err));

    bool is_link = readlink(RESOLVER, target, sizeof target - 1) > 0;
    if (is_link && strstr(target, "/systemd/") != NULL)
        return set_resolved(call, in->search, servers, err);
    if (is_link)
        return atl_fail(
            err, ATL_E_STATE, NULL,
            "another program manages " RESOLVER
            ", which is a link to '%s'; change the settings there, or replace the link with a file",
            target);

    ATL_TRY(node_read_file(call, RESOLVER, &old_text, err));
    return node_write_file(RESOLVER, node_edit_resolver(old_text, in->search, servers, call->arena), 0644,
                           err);
}

static enum atl_code set_time(struct atl_oneshot *call, const Atoll__Node__V1__SetTimeRequest *in,
                              struct atl_error *err)
{
    static const char temporary[] = "/etc/localtime.new";
    ATL_CLOSE_AT_EXIT int lock = -1;
    const char *zone = atl_arena_format(call->arena, "/usr/share/zoneinfo/%s", in->timezone);
    if (strcmp(in->timezone, "localtime") == 0 || !atl_text_begins(node_read_optional(call, zone), "TZif"))
        return atl_fail(err, ATL_E_INVALID, "timezone",
                        "there is no time zone '%s'; use a name such as Europe/Vienna or UTC", in->timezone);

    ATL_TRY(node_lock(call, "settings", LOCK_TIMEOUT, &lock, err));
    (void)unlink(temporary);
    enum atl_code code = ATL_OK;
    if (symlink(zone, temporary) != 0 || rename(temporary, "/etc/localtime") != 0) {
        code = atl_fail(err, ATL_E_IO, NULL, "cannot replace /etc/localtime: %s", strerror(errno));
        (void)unlink(temporary);
        return code;
    }

    return access("/etc/timezone", F_OK) == 0
               ? node_write_file("/etc/timezone", atl_arena_format(call->arena, "%s\n", in->timezone), 0644,
                                 err)
               : ATL_OK;
}

ATL_ONESHOT(node_v1_NodeSettings_GetHosts) = {.answer = get_hosts};
ATL_ONESHOT(node_v1_NodeSettings_SetHosts) = {.answer = set_hosts};
ATL_ONESHOT(node_v1_NodeSettings_SetDns) = {.answer = set_dns};
ATL_ONESHOT(node_v1_NodeSettings_SetTime) = {.answer = set_time};
