/* Fuzzes the reader of OVF files, and the translation of their machines. */
#include <string.h>

#include "import/format/ovf.h"
#include "io/xml_read.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct atl_machine machine = {.arena = &arena};
    Atoll__Storage__V1__ImportMetadata *metadata = NULL;
    struct atl_xml *envelope = NULL;
    if (atl_xml_read(data, size, &arena, &envelope, NULL) != ATL_OK ||
        atl_ovf_read(envelope, &machine, NULL) != ATL_OK ||
        atl_machine_translate(&machine, "ovf", &metadata, NULL) != ATL_OK)
        return 0;
    atl_assert(metadata->disks->n_entry == machine.disk_count);
    (void)atl_machine_guest_file(metadata, &arena);
    for (size_t i = 0; i < machine.disk_count; i++) {
        const char *file = machine.disks[i].file;
        atl_assert(file == NULL || (file[0] != '/' && strncmp(file, "../", 3) != 0));
        for (size_t k = 0; k < i; k++)
            atl_assert(strcmp(metadata->disks->entry[i]->key, metadata->disks->entry[k]->key) != 0);
    }
    return 0;
}
