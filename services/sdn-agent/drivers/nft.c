/* Tables of nftables, through libnftables. */
#include <arpa/inet.h>
#include <errno.h>
#include <linux/netfilter.h>
#include <linux/netfilter/nf_tables.h>
#include <linux/netfilter/nfnetlink.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>

#include "drivers/linux.h"
#include "drivers/port_links.h"
#include "io/fs.h"
#include "pure/buf.h"

static const char *first_line(const char *text, struct atl_arena *arena)
{
    return atl_arena_strndup(arena, text, strcspn(text, "\n"));
}

static int run_buffered(struct sdn_linux *host, const char *command)
{
    (void)nft_ctx_buffer_output(host->nft);
    (void)nft_ctx_buffer_error(host->nft);
    return nft_run_cmd_from_buffer(host->nft, command);
}

static void release_buffers(struct sdn_linux *host)
{
    (void)nft_ctx_unbuffer_output(host->nft);
    (void)nft_ctx_unbuffer_error(host->nft);
}

char *sdn_nft_list(void *self)
{
    struct sdn_linux *host = self;
    const uint32_t generation = sdn_nft_generation(host);
    if (generation == 0 || generation != host->nat_generation || host->nat_listing == NULL) {
        free(ATL_STEAL(host->nat_listing));
        host->nat_generation = generation;
        if (run_buffered(host, "list table ip atoll_nat") == 0)
            host->nat_listing = atl_strdup(nft_ctx_get_output_buffer(host->nft));
        release_buffers(host);
    }
    return host->nat_listing != NULL ? atl_strdup(host->nat_listing) : NULL;
}

enum atl_code sdn_nft_load(void *self, const char *text, char **ret_listing, struct atl_error *err)
{
    struct sdn_linux *host = self;
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    /* Declaring the table first lets the deletion succeed even if it is missing. This is one transaction. */
    const char *command =
        atl_arena_format(&arena, "table ip atoll_nat\ndelete table ip atoll_nat\n%s", text ?: "");
    int result = run_buffered(host, command);
    const char *why = first_line(nft_ctx_get_error_buffer(host->nft), &arena);
    release_buffers(host);
    if (result != 0)
        return atl_fail(err, ATL_E_IO, NULL, "nftables rejected the table 'atoll_nat': %s", why);
    *ret_listing = text != NULL ? sdn_nft_list(self) : NULL;
    return ATL_OK;
}

enum atl_code sdn_nft_run(void *host, const char *commands, struct atl_buf *output, struct atl_error *err)
{
    struct sdn_linux *self = host;
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const uint32_t before = sdn_nft_generation(host);
    const int result = run_buffered(self, commands);
    self->own_transactions += result == 0 && output == NULL && sdn_nft_generation(host) == before + 1;
    const char *why = first_line(nft_ctx_get_error_buffer(self->nft), &arena);
    if (output != NULL)
        atl_buf_text(output, nft_ctx_get_output_buffer(self->nft));
    release_buffers(self);
    return result == 0 ? ATL_OK : atl_fail(err, ATL_E_IO, NULL, "nftables rejected a change: %s", why);
}

/* The kernel refuses a jump to a missing chain only if the rule reaches it. */
bool sdn_nft_takes_chain_rules(void *host)
{
#define PROBE(rule) "add table inet atoll_probe\nadd chain inet atoll_probe probe { " rule "; }\n"
    struct sdn_linux *self = host;
    if (self->is_probed)
        return self->takes_chain_rules;
    self->is_probed = true;
    nft_ctx_set_dry_run(self->nft, true);
    self->takes_chain_rules =
        run_buffered(self, PROBE("accept")) == 0 && run_buffered(self, PROBE("jump missing")) != 0;
    release_buffers(self);
    nft_ctx_set_dry_run(self->nft, false);
    return self->takes_chain_rules;
}

/* A pipe would not do: if the agent died, nft could load the first half of the commands. */
enum atl_code sdn_nft_start(struct atl_loop *loop, const struct atl_buf *commands, atl_process_fn *fn,
                            void *user, struct atl_process **ret_process, struct atl_error *err)
{
    static const char *const argv[] = {"setpriv", "--pdeathsig=KILL", "nft", "-f", "/proc/self/fd/0", NULL};
    ATL_CLOSE_AT_EXIT int fd = memfd_create("rules", MFD_CLOEXEC);
    if (fd < 0 || !atl_write_all(fd, commands->data, commands->length))
        return atl_fail(err, ATL_E_IO, NULL, "cannot pass the rules to nft: %s", strerror(errno));
    const struct atl_process_options options = {
        .argv = argv, .stdin_fd = fd, .capture = ATL_TEXT_MAX, .timeout = 2 * ATL_MINUTE};
    return atl_process_start(loop, &options, fn, user, ret_process, err);
}

static int generation_attr(const struct nlattr *attr, void *user)
{
    if (mnl_attr_get_type(attr) == NFTA_GEN_ID)
        *(uint32_t *)user = ntohl(mnl_attr_get_u32(attr));
    return MNL_CB_OK;
}

/* Puts the answer into the buffer; the kernel answers during the send. `table` may be NULL. */
static bool query_kernel(const struct sdn_linux *host, uint16_t type, const char *table, void *buffer)
{
    struct nlmsghdr *header = mnl_nlmsg_put_header(buffer);
    header->nlmsg_type = NFNL_SUBSYS_NFTABLES << 8 | type;
    header->nlmsg_flags = NLM_F_REQUEST;
    ((struct nfgenmsg *)mnl_nlmsg_put_extra_header(header, sizeof(struct nfgenmsg)))->nfgen_family =
        NFPROTO_INET;
    if (table != NULL)
        mnl_attr_put_strz(header, NFTA_TABLE_NAME, table);
    if (mnl_socket_sendto(host->netfilter, header, header->nlmsg_len) < 0)
        return false;
    const ssize_t size = mnl_socket_recvfrom(host->netfilter, buffer, SDN_REQUEST_MAX);
    return size > 0 && mnl_nlmsg_ok(header, (int)size) && header->nlmsg_type != NLMSG_ERROR;
}

/* libnftables would first read the sets of all tables, which can be large. */
bool sdn_nft_has_table(void *host, const char *name)
{
    uint32_t buffer[SDN_REQUEST_MAX / sizeof(uint32_t)] = {0};
    return query_kernel(host, NFT_MSG_GETTABLE, name, buffer);
}

uint32_t sdn_nft_generation(void *host)
{
    const struct sdn_linux *self = host;
    uint32_t buffer[SDN_REQUEST_MAX / sizeof(uint32_t)] = {0};
    uint32_t generation = 0;
    if (!query_kernel(self, NFT_MSG_GETGEN, NULL, buffer))
        return 0;
    (void)mnl_attr_parse((const void *)buffer, sizeof(struct nfgenmsg), generation_attr, &generation);
    return generation - self->own_transactions;
}
