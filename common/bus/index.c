/* Builds the answer of an index from the subpaths that the generator has found. */
#include "bus/index.h"

#include "pure/codec/codec_fields.h"

ProtobufCMessage *atl_index_answer(const struct atl_rpc *rpc, struct atl_arena *arena)
{
    const struct atl_field *rows = &rpc->output->fields[0];
    ProtobufCMessage *reply = atl_codec_new(rpc->output, arena);
    atl_assert(rpc->subpaths != NULL);

    for (const char *const *name = rpc->subpaths; *name != NULL; name++) {
        ProtobufCMessage *row = atl_codec_new(rows->sub, arena);
        for (uint32_t i = 0; i < rows->sub->count; i++)
            *(const char **)atl_codec_add(row, &rows->sub->fields[i], arena) = *name;
        *(ProtobufCMessage **)atl_codec_add(reply, rows, arena) = row;
    }
    return reply;
}

void atl_bus_serve_indexes(struct atl_bus *bus, const struct atl_service *service)
{
    for (uint32_t i = 0; i < service->count; i++)
        atl_assert((service->rpcs[i].flags & ATL_R_INDEX) != 0);
    atl_bus_serve_all(bus, service, NULL, NULL);
}
