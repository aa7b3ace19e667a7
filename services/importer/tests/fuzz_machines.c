/* Fuzzes the readers of .vmx files, disk descriptors, manifests, SOAP answers, and the names of imports. */
#include <string.h>

#include "core/import/names.h"
#include "core/import/package.h"
#include "core/machines/descriptor.h"
#include "core/machines/soap.h"
#include "core/machines/vmx.h"
#include "io/xml_read.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void read_names(const char *text, struct atl_arena *arena)
{
    Atoll__Storage__V1__ReaderResult result = ATOLL__STORAGE__V1__READER_RESULT__INIT;
    Atoll__Storage__V1__EsxiFile *file = NULL;
    Atoll__Storage__V1__EsxiFile *again = NULL;
    if (storage_members_add(&result, &(struct storage_tar_entry){.name = text}, 0, arena, NULL) == ATL_OK &&
        storage_members_finish(&result, NULL) == ATL_OK)
        atl_assert(strchr(result.members[0]->name, '/') == NULL);
    if (storage_esxi_file_parse(text, ".vmdk", arena, &file, NULL) != ATL_OK)
        return;
    const char *name = storage_esxi_file_name(file, arena);
    atl_assert(strpbrk(name, ",;=") == NULL && strstr(storage_esxi_file_url(file, arena), "/../") == NULL);
    atl_assert(storage_esxi_file_parse(name, ".vmdk", arena, &again, NULL) == ATL_OK);
    atl_assert(strcmp(again->path, file->path) == 0 && strcmp(again->datastore, file->datastore) == 0);
    (void)storage_esxi_file_resolve(file, file->datacenter, arena);
}

static void read_answer(const uint8_t *data, size_t size, struct atl_arena *arena)
{
    struct atl_xml *top = NULL;
    const struct atl_xml *xml = NULL;
    struct importer_soap_objects objects = {0};
    if (atl_xml_read(data, size, arena, &top, NULL) != ATL_OK ||
        importer_soap_answer(top, arena, &xml, NULL) != ATL_OK)
        return;
    (void)importer_soap_add_objects(&objects, xml, arena);
    (void)importer_soap_datastore_name(&objects, "a", arena);
    if (objects.count > 0)
        (void)importer_soap_datacenter_path(objects.items[0], &objects, arena);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct atl_machine machine = {.arena = &arena};
    Atoll__Storage__V1__ImportMetadata *metadata = NULL;
    struct importer_descriptor descriptor;
    struct storage_checksum checksum;
    if (importer_vmx_read(data, size, &machine, NULL) == ATL_OK &&
        atl_machine_translate(&machine, "esxi", &metadata, NULL) == ATL_OK)
        atl_assert(metadata->disks->n_entry == machine.disk_count);
    if (importer_descriptor_read(data, size, &arena, &descriptor, NULL) == ATL_OK)
        atl_assert(strchr(descriptor.flat_file, '/') == NULL && descriptor.size_bytes > 0);
    if (storage_manifest_find(data, size, "disk 1.vmdk", &arena, &checksum, NULL) == ATL_OK)
        atl_assert(checksum.algorithm == NULL || strlen(checksum.digits) >= 40);
    read_names(size > 0 ? atl_arena_strndup(&arena, (const char *)data, size) : "", &arena);
    read_answer(data, size, &arena);
    return 0;
}
