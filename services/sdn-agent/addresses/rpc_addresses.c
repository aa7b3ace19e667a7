/* Lists, reserves, moves and releases addresses. */
#include <string.h>

#include "addresses/state.h"
#include "atoll/sdn/v1/address.msg.h"
#include "atoll/task/v1/common.msg.h"
#include "bus/handlers.h"
#include "core/addresses/edit.h"
#include "core/addresses/users.h"
#include "zones/state.h"

constexpr atl_ns CONFIRM_WAIT = 8 * ATL_SECOND;
constexpr atl_ns RELEASE_WAIT =
    500 * ATL_MS; /* the node of a stopped guest frees its former address sooner */
constexpr atl_ns CONFIRM_PERIOD = 20 * ATL_MS;

/* --- the list --- */

struct listing {
    const struct sdn *sdn;
    struct atl_request *request;
    struct atl_arena *arena;
    Atoll__Sdn__V1__AddressList reply;
    size_t capacity;
};

static Atoll__Sdn__V1__AddressRow *add_row(struct listing *listing, const struct sdn_subnet *subnet,
                                           const char *address)
{
    auto row = pb_sdn_address_row_new(listing->arena);
    pb_sdn_address_row_set_ip(row, address);
    pb_sdn_address_row_set_zone(row, subnet->zone->id);
    pb_sdn_address_row_set_vnet(row, subnet->vnet);
    pb_sdn_address_row_set_subnet(row, atl_cidr_to_text(&subnet->network, listing->arena));
    pb_sdn_address_list_add_entry(&listing->reply, listing->arena, &listing->capacity, row);
    return row;
}

static void add_subnet(struct listing *listing, const struct sdn_subnet *subnet,
                       const struct sdn_reservations *all)
{
    const struct sdn_reservation_range range =
        sdn_reservations_within(all, subnet->zone->id, &subnet->network);
    if (subnet->settings->gateway != NULL)
        pb_sdn_address_row_set_gateway(add_row(listing, subnet, subnet->settings->gateway), true);
    for (size_t i = 0; i < range.count; i++) {
        const struct sdn_reservation *own = &range.items[i];
        Atoll__Sdn__V1__AddressRow *row = add_row(listing, subnet, own->address.text);
        if (own->state != SDN_READY)
            pb_sdn_address_row_set_state(row, sdn_reservation_state_to_text(own->state));
        if (own->vmid != 0 && !sdn_request_may_see_guest(listing->sdn, listing->request, own->vmid))
            continue;
        if (own->mac[0] != '\0')
            pb_sdn_address_row_set_mac(row, own->mac);
        if (own->hostname[0] != '\0')
            pb_sdn_address_row_set_hostname(row, own->hostname);
        if (own->vmid != 0)
            pb_sdn_address_row_set_vmid(row, own->vmid);
    }
}

enum atl_code sdn_rpc_list_addresses(struct sdn_addresses *addresses, struct atl_request *request,
                                     const Atoll__Sdn__V1__GetIpamRequest *in, struct atl_error *err)
{
    const char *ipam = in->ipam;
    const struct sdn_config *config = sdn_zones_running(addresses->sdn);
    struct listing listing = {.sdn = addresses->sdn,
                              .request = request,
                              .arena = atl_request_arena(request),
                              .reply = pb_sdn_address_list()};
    if (sdn_servers_find(sdn_addresses_servers(addresses), SDN_IPAMS, ipam) == NULL)
        return atl_fail(err, ATL_E_ABSENT, "ipam", "IPAM '%s' does not exist", ipam);
    for (size_t i = 0; i < config->files[SDN_VNETS].count; i++) {
        const struct atl_section *vnet = config->by_name[SDN_VNETS][i];
        const char *path = sdn_section_acl_path(config, SDN_VNETS, vnet, listing.arena);
        struct sdn_subnet subnet;
        for (size_t at = 0; sdn_subnet_next(config, vnet->name, &at, &subnet);)
            if (strcmp(sdn_zone_ipam(subnet.zone), ipam) == 0 &&
                sdn_request_may(addresses->sdn, request, path, sdn_may_read))
                add_subnet(&listing, &subnet, sdn_addresses_reservations(addresses));
    }
    return atl_request_reply(request, &listing.reply.base);
}

/* --- changes --- */

static enum atl_code check_subnet(struct sdn_addresses *addresses, const char *zone, const char *subnet,
                                  bool deletes, const char *gateway, struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct atl_cidr network = atl_cidr_of(gateway);
    if (deletes ? !sdn_subnet_network(subnet, &network) : network.text[0] == '\0')
        return ATL_OK;
    const char *users = sdn_network_users(sdn_addresses_reservations(addresses), zone, &network, &arena);
    if (users == NULL)
        return ATL_OK;
    return deletes ? atl_fail(err, ATL_E_STATE, NULL, "subnet '%s' is in use by %s", subnet, users)
                   : atl_fail(err, ATL_E_STATE, "gateway", "the gateway's address is in use by %s", users);
}

/* It lives in the arena of its request. */
struct change_op {
    struct sdn_addresses *addresses;
    struct atl_request *request;
    struct sdn_address_edit edit;
    atl_ns stored_at;
    struct atl_cidr former; /* of the MAC address; the text is empty if there is none */
};

static enum atl_code make_change(struct atl_request *request, const ProtobufCMessage *, struct atl_txn *txn,
                                 void *user, struct atl_errors *, struct atl_error *err)
{
    struct change_op *op = user;
    struct sdn *sdn = op->addresses->sdn;
    const struct sdn_address_facts facts = {.config = sdn_zones_running(sdn),
                                            .servers = sdn_addresses_servers(op->addresses),
                                            .reservations = sdn_addresses_reservations(op->addresses),
                                            .now = atl_clock_wall_seconds(),
                                            .node = sdn->node};
    op->edit.change_count = 0;
    const enum atl_code code = sdn_addresses_edit(&facts, &op->edit, atl_request_arena(request), err);
    for (size_t i = 0; code == ATL_OK && i < op->edit.change_count; i++)
        sdn_addresses_put_change(&op->edit.changes[i], txn);
    op->former = op->edit.change_count == 2 ? op->edit.changes[1].before->address : (struct atl_cidr){0};
    return code;
}

/* An outside IPAM may refuse the address. If it does not answer, the node keeps trying. */
static void await_confirmation(struct atl_request *request, bool cancelled, void *user)
{
    struct change_op *op = user;
    struct atl_arena *arena = atl_request_arena(request);
    const struct atl_cidr address = atl_cidr_of(op->edit.ip);
    struct atl_error err = {0};
    if (cancelled) {
        (void)atl_fail(&err, ATL_E_CANCELLED, NULL,
                       "the address is reserved, but its IPAM has not confirmed it");
        atl_request_fail(request, &err, NULL);
        return;
    }
    const struct sdn_reservation *own =
        sdn_reservations_find(sdn_addresses_reservations(op->addresses), op->edit.zone, &address);
    if (own == NULL || own->state == SDN_RELEASED) {
        (void)atl_fail(&err, ATL_E_EXISTS, "ip", "the IPAM has another entry for %s", address.text);
        atl_request_fail(request, &err, NULL);
        return;
    }
    const struct sdn_address_job *job = sdn_address_job_find(op->addresses, sdn_reservation_path(own, arena));
    const bool has_failed = job != NULL && job->error.code != ATL_OK && job->error.code != ATL_E_EXISTS;
    const struct sdn_reservation *former =
        sdn_reservations_find(sdn_addresses_reservations(op->addresses), op->edit.zone, &op->former);
    const bool is_held = former != NULL && former->held_until != 0;
    const atl_ns waited = atl_clock_monotonic() - op->stored_at;
    if ((own->state == SDN_CLAIMED && !has_failed && waited < CONFIRM_WAIT) ||
        (is_held && waited < RELEASE_WAIT)) {
        atl_request_hold(request, CONFIRM_PERIOD, await_confirmation, op);
        return;
    }
    if (is_held)
        atl_request_warn(request,
                         "guest %" PRIu32 " keeps %s until it renews its lease; that address stays reserved "
                         "for an hour, or until the guest stops",
                         former->vmid, former->address.text);
    if (own->state == SDN_CLAIMED)
        atl_request_warn(request, "%s is not confirmed yet, and the node keeps trying: %s", address.text,
                         has_failed ? job->error.text : "the IPAM has not answered");
    (void)atl_request_reply(request, &pb_task_nothing_new(arena)->base);
}

static void on_edit_done(const struct atl_error *error, const struct atl_errors *errors, void *user)
{
    struct change_op *op = user;
    op->stored_at = atl_clock_monotonic();
    if (error != NULL)
        atl_request_fail(op->request, error, errors);
    else if (op->edit.verb == ATL_DELETE)
        (void)atl_request_reply(op->request, &pb_task_nothing_new(atl_request_arena(op->request))->base);
    else
        await_confirmation(op->request, false, op);
}

static void rpc_change(struct atl_request *request, const ProtobufCMessage *input, void *user)
{
    struct atl_arena *arena = atl_request_arena(request);
    const struct atl_rpc *rpc = atl_request_rpc(request);
    struct change_op *op = atl_arena_new(arena, struct change_op);
    *op = (struct change_op){.addresses = user,
                             .request = request,
                             .edit = {.verb = rpc->verb,
                                      .zone = atl_message_text(rpc->input, input, "zone", arena),
                                      .vnet = atl_message_text(rpc->input, input, "vnet", arena),
                                      .ip = atl_message_text(rpc->input, input, "ip", arena),
                                      .mac = atl_message_text(rpc->input, input, "mac", arena)}};
    if (op->edit.verb == ATL_PUT)
        op->edit.vmid = ((const Atoll__Sdn__V1__UpdateAddressRequest *)input)->vmid;
    const struct atl_edit edit = {
        .request = request, .input = input, .make = make_change, .finish = on_edit_done, .user = op};
    atl_edit_begin(op->addresses->sdn->edits, &edit);
}

ATL_HANDLERS(sdn_v1_Addresses, struct sdn_addresses, .Create_any = rpc_change, .Update_any = rpc_change,
             .Delete_any = rpc_change);

void sdn_serve_addresses(struct sdn_addresses *addresses)
{
    addresses->sdn->hooks.check_subnet = check_subnet;
    ATL_SERVE(addresses->sdn->bus, sdn_v1_Addresses, addresses);
}
