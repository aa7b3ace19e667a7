/* Fuzzes the fast paths for lists against the general code. The first byte selects lists; the rest is packed
 * rows. */
#include <string.h>

#include "atoll/cluster/v1/cluster.atl.h"
#include "atoll/site/v1/view.atl.h"
#include "pure/codec/codec_fields.h"
#include "pure/codec/codec_rows.h"

constexpr int INPUT_MAX = 512;
constexpr int COPIES = 16;

static void encode_each_row(const struct atl_field *rows, const ProtobufCMessage *list, struct atl_buf *out)
{
    for (size_t i = 0; i < atl_codec_count(list, rows); i++) {
        atl_buf_char(out, i == 0 ? '[' : ',');
        atl_json_encode(rows->sub, atl_codec_sub(list, rows, i), out, NULL);
    }
    atl_buf_char(out, ']');
}

static void check_list(const struct atl_message *table, const struct atl_buf *input)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    ATL_BUF_AT_EXIT struct atl_buf fast = {0};
    ATL_BUF_AT_EXIT struct atl_buf general = {0};
    ATL_BUF_AT_EXIT struct atl_buf packed = {0};
    bool is_read = atl_rows_packed_to_json(table, (const uint8_t *)input->data, input->length, &fast);
    const ProtobufCMessage *list = atl_unpack(table, input->data, input->length, &arena);
    atl_assert(is_read ? list != NULL : fast.length == 0);
    bool is_packed = list != NULL && atl_rows_pack(table, list, &packed);
    if (!is_read && !is_packed)
        return;
    encode_each_row(&table->fields[0], list, &general);
    ATL_BUF_AT_EXIT struct atl_buf rows = {0};
    atl_json_encode(table, list, &rows, &general); /* appends the siblings */
    atl_assert(!is_read || strcmp(fast.data, general.data) == 0);
    if (!is_packed)
        return;
    atl_assert(packed.length == protobuf_c_message_get_packed_size(list));
    atl_buf_reset(&fast);
    atl_assert(atl_rows_to_json(table, atl_unpack(table, packed.data, packed.length, &arena), &fast));
    atl_assert(strcmp(fast.data, general.data) == 0);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    ATL_BUF_AT_EXIT struct atl_buf input = {0};
    if (size < 2 || size > INPUT_MAX)
        return 0;
    for (size_t i = 0; i < COPIES; i++)
        atl_buf_add(&input, data + 1, size - 1);
    check_list(&atl_msg_cluster_v1_ListResourcesReply, &input);
    check_list(&atl_msg_site_v1_ResourceList, &input);
    ATL_BUF_AT_EXIT struct atl_buf once = {0}; /* copies would put a total between the rows */
    atl_buf_add(&once, data + 1, size - 1);
    check_list(&atl_msg_site_v1_ResourceList, &once);
    size_t lists = 0;
    for (const struct atl_service *const *service = atl_contract; *service != NULL; service++)
        for (size_t i = 0; i < (*service)->count; i++)
            if ((*service)->rpcs[i].output->style == ATL_STYLE_LIST && lists++ % 64 == data[0] % 64U)
                check_list((*service)->rpcs[i].output, &input);
    return 0;
}
