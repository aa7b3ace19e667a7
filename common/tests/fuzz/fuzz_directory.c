/* Fuzzes directory records and ZAP requests. No input may admit a key that is not in the directory. */
#include <stdlib.h>
#include <string.h>

#include "bus/internal.h"

static void abort_unless(bool holds)
{
    if (!holds)
        abort();
}

/* Records must be within bounds. Each key must map to its owner, or to no owner if it is claimed twice. */
static void check_directory(const struct atl_directory *directory)
{
    for (size_t i = 0; i < atl_directory_count(directory); i++) {
        const struct atl_directory_node *node = atl_directory_at(directory, i);
        char endpoint[ATL_BUS_PATH_MAX + 8];
        abort_unless(atl_directory_node(directory, node->node) == node);
        abort_unless(node->key_count <= ATL_DIRECTORY_KEYS);
        abort_unless(atl_bus_tcp_endpoint(node->address, 8100, endpoint));
        for (size_t k = 0; k < node->key_count; k++) {
            const char *service = NULL;
            const char *name = NULL;
            abort_unless(strcmp(node->keys[k].service, "cli") != 0);
            abort_unless(atl_directory_key(directory, node->keys[k].service, node->node) ==
                         node->keys[k].public_key);
            if (atl_directory_owner(directory, node->keys[k].public_key, &service, &name))
                abort_unless(strcmp(name, node->node) == 0 && strcmp(service, node->keys[k].service) == 0);
        }
    }
}

static void fuzz_record(struct atl_directory *directory, const uint8_t *data, size_t size)
{
    char name[8] = "n0";
    if (size == 0)
        return;
    name[1] = (char)('0' + data[0] % 4);
    atl_directory_update(directory, data[0] & 64 ? "bad/name" : name, data[0] & 128 ? NULL : data + 1,
                         size - 1);
    check_directory(directory);
}

/* Parts: a byte for the size, then so many bytes. */
static void fuzz_zap(const uint8_t *data, size_t size)
{
    struct atl_bus_bytes parts[ATL_BUS_ZAP_PARTS] = {{0}};
    size_t count = 0;
    while (size > 0) {
        size_t length = data[0];
        data++;
        size--;
        length = length < size ? length : size;
        if (count < ATL_BUS_ZAP_PARTS)
            parts[count] = (struct atl_bus_bytes){.data = data, .size = length};
        count++;
        data += length;
        size -= length;
    }
    const uint8_t *key = atl_bus_zap_key(parts, count);
    if (key == NULL)
        return;
    abort_unless(count == 7 && key == parts[6].data && parts[6].size == ATL_BUS_KEY_SIZE);
    abort_unless(parts[5].size == 5 && memcmp(parts[5].data, "CURVE", 5) == 0);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* The first byte selects record or ZAP request. The directory persists across inputs. */
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static struct atl_directory *directory;
    if (directory == NULL)
        directory = atl_directory_new();
    if (size == 0)
        return 0;
    if (data[0] & 1)
        fuzz_zap(data + 1, size - 1);
    else
        fuzz_record(directory, data + 1, size - 1);
    return 0;
}
