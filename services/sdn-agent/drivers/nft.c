/* Tables of nftables, through atoll-nft. */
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
#include "pure/base/buf.h"

static enum atl_code run_commands(struct sdn_linux *host, const char *what, const char *commands,
                                  struct atl_buf *output, struct atl_error *err)
{
    struct atl_error cause = {0};
    const enum atl_code code = sdn_nft_session_run(&host->nft, SDN_NFT_RUN, commands, output, &cause);
    if (code == ATL_OK)
        return ATL_OK;
    return atl_fail(err, ATL_E_IO, NULL, "%s %s: %s",
                    code == ATL_E_INVALID ? "nftables rejected" : "cannot load", what, cause.text);
}

char *sdn_nft_list(void *self)
{
    struct sdn_linux *host = self;
    const uint32_t generation = sdn_nft_generation(host);
    if (generation == 0 || generation != host->nat_generation || host->nat_listing == NULL) {
        ATL_BUF_AT_EXIT struct atl_buf listing = {0};
        free(ATL_STEAL(host->nat_listing));
        host->nat_generation = generation;
        if (sdn_nft_session_run(&host->nft, SDN_NFT_RUN, "list table ip atoll_nat", &listing, NULL) == ATL_OK)
            host->nat_listing = atl_strdup(listing.data ?: "");
    }
    return host->nat_listing != NULL ? atl_strdup(host->nat_listing) : NULL;
}

enum atl_code sdn_nft_load(void *self, const char *text, char **ret_listing, struct atl_error *err)
{
    /* Declaring the table first lets the deletion succeed even if it is missing. This is one transaction. */
    ATL_FREE_AT_EXIT char *commands =
        atl_format("table ip atoll_nat\ndelete table ip atoll_nat\n%s", text ?: "");
    ATL_TRY(run_commands(self, "the table 'atoll_nat'", commands, NULL, err));
    *ret_listing = text != NULL ? sdn_nft_list(self) : NULL;
    return ATL_OK;
}

enum atl_code sdn_nft_run(void *host, const char *commands, struct atl_buf *output, struct atl_error *err)
{
    struct sdn_linux *self = host;
    const uint32_t before = sdn_nft_generation(host);
    ATL_TRY(run_commands(self, "a change", commands, output, err));
    self->own_transactions += output == NULL && sdn_nft_generation(host) == before + 1;
    return ATL_OK;
}

/* The kernel refuses a jump to a missing chain only if the rule reaches it. */
bool sdn_nft_takes_chain_rules(void *host)
{
#define PROBE(rule) "add table inet atoll_probe\nadd chain inet atoll_probe probe { " rule "; }\n"
    struct sdn_linux *self = host;
    if (self->is_probed)
        return self->takes_chain_rules;
    self->is_probed = true;
    self->takes_chain_rules =
        sdn_nft_session_run(&self->nft, SDN_NFT_CHECK, PROBE("accept"), NULL, NULL) == ATL_OK &&
        sdn_nft_session_run(&self->nft, SDN_NFT_CHECK, PROBE("jump missing"), NULL, NULL) == ATL_E_INVALID;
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
