/* Fuzzes the answers of another cluster; the first byte picks the method. */
#include "fuzz_codec.h"

#include "atoll/lxc/v1/lxc.atl.h"
#include "atoll/qemu/v1/qemu.atl.h"
#include "atoll/test/v1/test.atl.h"
#include "pure/codec/pack.h"
#include "pure/codec/remote.h"

static const struct atl_message *const tables[] = {
    &atl_msg_qemu_v1_GetConfigReply, &atl_msg_lxc_v1_GetConfigReply, &atl_msg_test_v1_Rows,
    &atl_msg_test_v1_Everything,     &atl_msg_test_v1_Permissions,   &atl_msg_test_v1_Id,
};

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    if (size == 0)
        return 0;
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const struct atl_rpc rpc = {.path = "/", .output = tables[data[0] % ATL_COUNT(tables)]};
    const ProtobufCMessage *reply = NULL;
    if (atl_remote_reply_read(&rpc, (const char *)data + 1, size - 1, &arena, &reply, NULL) != ATL_OK)
        return 0;

    /* The reply lacks no required field, and its unread members survive the bus. */
    atl_assert(protobuf_c_message_check(reply));
    const ProtobufCMessage *copy = atl_repack(reply, rpc.output, &arena);
    atl_assert(atl_remote_unread(copy, &arena).count == reply->n_unknown_fields);
    if (data[0] % ATL_COUNT(tables) < 2)
        atl_assert(atl_remote_members(rpc.output, reply, &arena).count >= reply->n_unknown_fields);
    return 0;
}
