/* Many accounts in a real config-store. */
#include "accounts.h"

#include <string.h>

#include "atoll/store/v1/identity.atl.h"
#include "pure/codec/codec.h"
#include "tree/cache.h"
#include "tree/txn.h"

enum atl_code config_accounts_fill(struct config_fixture *fixture, unsigned int users, struct atl_error *err)
{
    struct atl_buf text ATL_BUF_AT_EXIT = {0};
    for (unsigned int i = 0; i < users; i++)
        atl_buf_printf(&text,
                       "user:u%05u@pve:1:0:Firstname:Lastname:firstname.lastname@example.org:Second "
                       "building::123456789012345:\n",
                       i);
    for (unsigned int group = 0; group < users / 100; group++) {
        atl_buf_printf(&text, "acl:1:/vms/%u:@g%u:PVEVMUser:\ngroup:g%u", 100 + group, group, group);
        for (unsigned int i = 0; i < 100; i++)
            atl_buf_printf(&text, "%cu%05u@pve", i == 0 ? ':' : ',', group * 100 + i);
        atl_buf_text(&text, "::\n");
    }
    struct atl_txn txn ATL_TXN_AT_EXIT;
    atl_txn_init(&txn);
    atl_txn_put(&txn, "user.cfg", text.data, text.length);
    return atl_txn_send_wait(fixture->cli, &txn, 0, NULL, err);
}

enum atl_code config_accounts_call(struct config_fixture *fixture, const struct atl_rpc *rpc,
                                   const char *form, struct atl_error *err)
{
    struct atl_arena *arena = &fixture->arena;
    atl_arena_reset(arena);
    struct atl_param *params = NULL;
    size_t count = 0;
    ProtobufCMessage *input = NULL;
    struct atl_errors errors = {0};
    if (atl_form_params(form, strlen(form), arena, &params, &count, err) != ATL_OK ||
        atl_params_decode(rpc->input, params, count, arena, &input, &errors) != ATL_OK)
        return atl_fail(err, ATL_E_INTERNAL, NULL, "'%s' does not fit %s", form, rpc->name);
    const Atoll__Store__V1__LocalAssertionRequest ask = ATOLL__STORE__V1__LOCAL_ASSERTION_REQUEST__INIT;
    const void *output = NULL;
    enum atl_code code = config_fixture_call(fixture, fixture->cli, &atl_rpc_store_v1_Identity_LocalAssertion,
                                             &ask, NULL, &output, err);
    if (code != ATL_OK)
        return code;
    const Atoll__Store__V1__AuthenticateReply *root = output;
    uint8_t *packed = atl_arena_alloc(arena, protobuf_c_message_get_packed_size(&root->assertion->base));
    const struct atl_call_options options = {
        .assertion = packed, .assertion_size = protobuf_c_message_pack(&root->assertion->base, packed)};
    return config_fixture_call(fixture, fixture->cli, rpc, input, &options, NULL, err);
}
