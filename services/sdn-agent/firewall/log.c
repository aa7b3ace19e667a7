/* Writes the packets that rules log to a file, and reads that file for the API. */
#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <libmnl/libmnl.h>
#include <linux/netfilter/nfnetlink_log.h>
#include <net/if.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>

#include "atoll/firewall/v1/firewall.msg.h"
#include "core/firewall/log_line.h"
#include "drivers/conntrack.h"
#include "drivers/devices_socket.h"
#include "firewall/state.h"
#include "io/fs.h"
#include "pure/access/acl.h"
#include "pure/base/text.h"

#define GUEST_END     "the rules of the guest were deleted"
#define REVISION_FILE "firewall.log.revision"
#define TIME_FORMAT   "%d/%b/%Y:%H:%M:%S %z"
constexpr int FILE_BYTES = 2 << 20;
constexpr int READS_PER_EVENT = 64;
constexpr int LINES_DEFAULT = 50;
constexpr int LINES_MAX = 5000;
constexpr int COPY_BYTES = 256;
constexpr int TIME_BYTES = 40;

struct feed {
    struct sdn_fw_log *log;
    struct mnl_socket *socket;
    struct atl_watch *watch;
    mnl_cb_t add_line;
};

struct sdn_fw_log {
    struct atl_loop *loop;
    struct feed packets;
    struct feed connections;
    char *path;
    struct atl_buf lines;
    uint32_t buffer[16384];
};

static const char *link_name(const struct nlattr *port, const struct nlattr *link, char name[IF_NAMESIZE])
{
    const struct nlattr *index = port ?: link;
    return index != NULL && if_indextoname(ntohl(mnl_attr_get_u32(index)), name) != NULL ? name : "";
}

static bool write_time(char text[TIME_BYTES])
{
    const time_t now = (time_t)atl_clock_wall_seconds();
    struct tm local;
    return strftime(text, TIME_BYTES, TIME_FORMAT, localtime_r(&now, &local)) > 0;
}

static int add_connection(const struct nlmsghdr *header, void *user)
{
    struct sdn_fw_log *log = user;
    ATL_BUF_AT_EXIT struct atl_buf event = {0};
    char time[TIME_BYTES];
    if (write_time(time) && sdn_conntrack_describe(header, &event))
        atl_buf_printf(&log->lines, "0 6 conntrack %s %s\n", time, event.data);
    return MNL_CB_OK;
}

static int add_packet(const struct nlmsghdr *header, void *user)
{
    struct sdn_fw_log *log = user;
    const struct nlattr *parts[NFULA_MAX + 1] = {0};
    const size_t offset = MNL_ALIGN(sizeof(struct nfgenmsg));
    char names[2][IF_NAMESIZE];
    char time[TIME_BYTES];
    sdn_attributes_index(mnl_nlmsg_get_payload_offset(header, offset),
                         mnl_nlmsg_get_payload_len(header) - offset, parts, ATL_COUNT(parts));
    if (parts[NFULA_PREFIX] == NULL || parts[NFULA_PAYLOAD] == NULL || parts[NFULA_PACKET_HDR] == NULL ||
        !write_time(time))
        return MNL_CB_OK;
    struct sdn_fw_logged logged = {
        .prefix = mnl_attr_get_str(parts[NFULA_PREFIX]),
        .time = time,
        .in = link_name(parts[NFULA_IFINDEX_PHYSINDEV], parts[NFULA_IFINDEX_INDEV], names[0]),
        .out = link_name(parts[NFULA_IFINDEX_PHYSOUTDEV], parts[NFULA_IFINDEX_OUTDEV], names[1]),
        .packet = mnl_attr_get_payload(parts[NFULA_PAYLOAD]),
        .size = mnl_attr_get_payload_len(parts[NFULA_PAYLOAD]),
        .ether_type =
            ntohs(((const struct nfulnl_msg_packet_hdr *)mnl_attr_get_payload(parts[NFULA_PACKET_HDR]))
                      ->hw_protocol)};
    if (logged.ether_type == 0 && logged.size > 0) /* the node's own packets have none yet */
        logged.ether_type = logged.packet[0] >> 4 == 4 ? 0x0800 : 0x86dd;
    sdn_fw_log_line_write(&logged, &log->lines);
    return MNL_CB_OK;
}

/* A log that cannot be written, or that falls behind, loses lines. It never holds up packets. */
static void on_messages(void *user, unsigned int)
{
    const struct feed *feed = user;
    struct sdn_fw_log *log = feed->log;
    struct stat status;
    for (int i = 0; i < READS_PER_EVENT; i++) {
        const ssize_t size = mnl_socket_recvfrom(feed->socket, log->buffer, sizeof log->buffer);
        if (size < 0 && errno != ENOBUFS)
            break;
        (void)mnl_cb_run(log->buffer, size > 0 ? (size_t)size : 0, 0, 0, feed->add_line, log);
    }
    if (stat(log->path, &status) == 0 && status.st_size > FILE_BYTES) {
        ATL_FREE_AT_EXIT char *old = atl_format("%s.1", log->path);
        (void)rename(log->path, old);
    }
    if (log->lines.length > 0)
        (void)atl_fs_write(log->path, log->lines.data, log->lines.length,
                           &(const struct atl_fs_write_options){.open_flags = O_CREAT | O_APPEND}, NULL);
    atl_buf_reset(&log->lines);
}

static bool subscribe(struct sdn_fw_log *log)
{
    const struct nfulnl_msg_config_cmd command = {.command = NFULNL_CFG_CMD_BIND};
    const struct nfulnl_msg_config_mode mode = {.copy_range = htonl(COPY_BYTES),
                                                .copy_mode = NFULNL_COPY_PACKET};
    struct nlmsghdr *header = mnl_nlmsg_put_header(log->buffer);
    header->nlmsg_type = NFNL_SUBSYS_ULOG << 8 | NFULNL_MSG_CONFIG;
    header->nlmsg_flags = NLM_F_REQUEST | NLM_F_ACK;
    ((struct nfgenmsg *)mnl_nlmsg_put_extra_header(header, sizeof(struct nfgenmsg)))->res_id =
        htons(SDN_FW_LOG_GROUP);
    mnl_attr_put(header, NFULA_CFG_CMD, sizeof command, &command);
    mnl_attr_put(header, NFULA_CFG_MODE, sizeof mode, &mode);
    mnl_attr_put_u32(header, NFULA_CFG_TIMEOUT, htonl(10)); /* hundredths of a second */
    if (mnl_socket_bind(log->packets.socket, 0, MNL_SOCKET_AUTOPID) < 0 ||
        mnl_socket_sendto(log->packets.socket, header, header->nlmsg_len) < 0)
        return false;
    const ssize_t size = mnl_socket_recvfrom(log->packets.socket, log->buffer, sizeof log->buffer);
    return size > 0 && mnl_cb_run(log->buffer, (size_t)size, 0, 0, NULL, NULL) != MNL_CB_ERROR;
}

static void start_feed(struct sdn_fw_log *log, struct feed *feed, mnl_cb_t add_line)
{
    feed->log = log;
    feed->add_line = add_line;
    feed->watch = atl_loop_fd(log->loop, mnl_socket_get_fd(feed->socket), ATL_READ, on_messages, feed);
}

static void close_feed(struct feed *feed)
{
    atl_watch_free(feed->watch);
    if (feed->socket != NULL)
        (void)mnl_socket_close(feed->socket);
    *feed = (struct feed){0};
}

enum atl_code sdn_fw_log_open(const struct sdn *sdn, struct sdn_fw_log **ret_log, struct atl_error *err)
{
    struct sdn_fw_log *log = atl_new0(struct sdn_fw_log);
    log->loop = sdn->loop;
    log->packets.socket = mnl_socket_open2(NETLINK_NETFILTER, SOCK_CLOEXEC | SOCK_NONBLOCK);
    if (log->packets.socket == NULL || !subscribe(log)) {
        const int cause = errno;
        sdn_fw_log_close(&log);
        return atl_fail(err, ATL_E_IO, NULL, "cannot read the log group %d of the kernel: %s",
                        SDN_FW_LOG_GROUP, strerror(cause));
    }
    log->path = atl_format("%s/firewall.log", sdn->state_folder);
    start_feed(log, &log->packets, add_packet);
    *ret_log = log;
    return ATL_OK;
}

enum atl_code sdn_fw_log_connections(struct sdn_fw_log *log, bool is_wanted, struct atl_error *err)
{
    const unsigned int groups = 1U << (NFNLGRP_CONNTRACK_NEW - 1) | 1U << (NFNLGRP_CONNTRACK_DESTROY - 1);
    struct feed *feed = &log->connections;
    if (!is_wanted)
        close_feed(feed);
    if (!is_wanted || feed->socket != NULL)
        return ATL_OK;
    feed->socket = mnl_socket_open2(NETLINK_NETFILTER, SOCK_CLOEXEC | SOCK_NONBLOCK);
    if (feed->socket == NULL || mnl_socket_bind(feed->socket, groups, MNL_SOCKET_AUTOPID) < 0) {
        const int cause = errno;
        close_feed(feed);
        return atl_fail(err, ATL_E_IO, NULL, "cannot follow the kernel's connections: %s", strerror(cause));
    }
    start_feed(log, feed, add_connection);
    return ATL_OK;
}

void sdn_fw_log_close(struct sdn_fw_log **pointer)
{
    struct sdn_fw_log *log = ATL_STEAL(*pointer);
    if (log == NULL)
        return;
    close_feed(&log->packets);
    close_feed(&log->connections);
    atl_buf_done(&log->lines);
    free(log->path);
    free(log);
}

void sdn_fw_log_end_guest(const struct sdn *sdn, unsigned long vmid)
{
    ATL_FREE_AT_EXIT char *path = atl_format("%s/firewall.log", sdn->state_folder);
    char time[TIME_BYTES];
    if (!write_time(time))
        return;
    ATL_FREE_AT_EXIT char *line = atl_format("%lu 6 - %s " GUEST_END "\n", vmid, time);
    (void)atl_fs_write(path, line, strlen(line), &(const struct atl_fs_write_options){.open_flags = O_APPEND},
                       NULL); /* no log */
}

static void read_log(const struct sdn *sdn, struct atl_buf *text)
{
    for (int i = 0; i < 2; i++) {
        ATL_FREE_AT_EXIT char *path = atl_format("%s/firewall.log%s", sdn->state_folder, i == 0 ? ".1" : "");
        (void)atl_fs_read(path, (size_t)4 * FILE_BYTES, NULL, text, NULL); /* either may be missing */
    }
}

/* The text has a fixed length. If the write fails, the next sweep only hides more lines. */
void sdn_fw_log_note_revision(const struct sdn *sdn)
{
    const struct atl_revision revision = atl_tree_cache_revision(sdn->tree_cache);
    ATL_FREE_AT_EXIT char *path = atl_format("%s/" REVISION_FILE, sdn->state_folder);
    ATL_FREE_AT_EXIT char *text =
        atl_format("%020" PRIu64 " %020" PRIu64 "\n", revision.epoch, revision.number);
    (void)atl_fs_write(path, text, strlen(text), &(const struct atl_fs_write_options){.open_flags = O_CREAT},
                       NULL);
}

/* Returns the noted revision, or the present one if none is noted. */
static struct atl_revision read_revision(const struct sdn *sdn)
{
    ATL_FREE_AT_EXIT char *text = sdn_read_file(sdn->state_folder, REVISION_FILE);
    char *rest = NULL;
    if (text == NULL)
        return atl_tree_cache_revision(sdn->tree_cache);
    const uint64_t epoch = strtoull(text, &rest, 10);
    return (struct atl_revision){.epoch = epoch, .number = strtoull(rest, NULL, 10)};
}

void sdn_fw_log_sweep(const struct sdn *sdn)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    const struct atl_revision seen = read_revision(sdn);
    struct atl_list guests = {0};
    read_log(sdn, &text);
    for (char *rest = text.data, *line; (line = strsep(&rest, "\n")) != NULL;) {
        const char *vmid = strsep(&line, " ");
        if (line == NULL || vmid[0] == '0')
            continue;
        if (strstr(line, GUEST_END) != NULL)
            atl_list_remove(&guests, vmid);
        else
            atl_list_add(&guests, vmid, &arena);
    }
    for (size_t i = 0; i < guests.count; i++) {
        const struct atl_file *rules =
            atl_tree_cache_get(sdn->tree_cache, atl_fw_path(ATL_FW_GUEST, guests.items[i], &arena));
        if (rules == NULL || !atl_revision_reached(seen, rules->revision))
            sdn_fw_log_end_guest(sdn, strtoul(guests.items[i], NULL, 10));
    }
}

/* --- reading --- */

static bool is_asked_for(const char *line, const char *start, const Atoll__Firewall__V1__LogFilter *filter)
{
    struct tm time = {0};
    if (!atl_text_begins(line, start) || (filter->search != NULL && strcasestr(line, filter->search) == NULL))
        return false;
    if (!filter->has_since && !filter->has_until)
        return true;
    for (int i = 0; i < 3 && strchr(line, ' ') != NULL; i++)
        line = strchr(line, ' ') + 1;
    if (strptime(line, TIME_FORMAT, &time) == NULL)
        return false;
    const long offset = time.tm_gmtoff;
    const uint64_t seconds = (uint64_t)(timegm(&time) - offset);
    return seconds >= filter->since && (!filter->has_until || seconds <= filter->until);
}

static void answer_lines(struct atl_request *request, char *text, const char *start,
                         const Atoll__Firewall__V1__LogFilter *filter)
{
    struct atl_arena *arena = atl_request_arena(request);
    auto reply = pb_firewall_log();
    char **lines = NULL;
    size_t count = 0;
    size_t capacity = 0;
    for (char *line; (line = strsep(&text, "\n")) != NULL;) {
        lines = atl_arena_grow(arena, lines, count, &capacity, sizeof *lines);
        lines[count] = line;
        count += line[0] != '\0' && is_asked_for(line, start, filter);
        if (start[0] != '\0' && atl_text_begins(line, start) && strstr(line, GUEST_END) != NULL)
            count = 0;
    }
    const uint64_t asked = filter->has_limit ? filter->limit : LINES_DEFAULT;
    const size_t skipped = filter->start < count ? filter->start : count;
    const size_t most = asked == 0 || asked > LINES_MAX ? LINES_MAX : asked;
    const size_t shown = most < count - skipped ? most : count - skipped;
    const size_t first = filter->tail ? count - skipped - shown : skipped;
    capacity = 0;
    for (size_t i = first; i < first + shown; i++) {
        auto row = pb_firewall_log_line_new(arena);
        row->t = lines[i];
        row->n = i + 1;
        pb_firewall_log_add_entry(&reply, arena, &capacity, row);
    }
    pb_firewall_log_set_total(&reply, count);
    (void)atl_request_reply(request, &reply.base);
}

enum atl_code sdn_fw_rpc_read_log(struct sdn_firewall *firewall, struct atl_request *request,
                                  const struct sdn_fw_params *params, struct atl_error *)
{
    struct atl_arena *arena = atl_request_arena(request);
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    read_log(firewall->sdn, &text);
    answer_lines(request, text.data,
                 params->scope == ATL_FW_GUEST ? atl_arena_format(arena, "%s ", params->owner) : "",
                 params->filter ?: pb_firewall_log_filter_new(arena));
    return ATL_OK;
}
