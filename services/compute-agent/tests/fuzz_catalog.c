/* Any text can be read as a catalog or as a help text of QEMU, and writing a catalog invents no entries. */
#include "atoll/qemu/v1/qemu.msg.h"
#include "core/hardware/catalog.h"
#include "core/hardware/names.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void use_catalog(enum compute_catalog_kind kind, const char *text, struct atl_arena *arena)
{
    ATL_BUF_AT_EXIT struct atl_buf out = {0};
    struct compute_catalog catalog = compute_catalog_read(kind, text, arena);
    auto own = pb_qemu_cpu();
    const Atoll__Qemu__V1__Cpu *cpu = NULL;
    size_t count = 0;
    for (size_t i = 0; i < catalog.count; i++)
        (void)compute_catalog_places(&catalog, &catalog.entries[i], "n1", &count);
    pb_qemu_cpu_set_cputype(&own, "custom-a");
    pb_qemu_cpu_set_flags(&own, "-aes");
    (void)compute_cpu_resolve(&catalog, &own, &cpu, NULL);
    compute_catalog_write(&catalog, &out);
    atl_assert(compute_catalog_read(kind, out.data, arena).count <= catalog.count);
    const struct atl_param params[] = {{"id", "a"}, {"cputype", "a"}, {"map", text}};
    (void)compute_catalog_change(&catalog, ATL_PUT, params, ATL_COUNT(params), NULL);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    if (size > 16384)
        return 0;
    const char *text = atl_arena_strndup(&arena, (const char *)data, size);
    for (unsigned int kind = 0; kind < COMPUTE_CATALOGS; kind++)
        use_catalog(kind, text, &arena);
    (void)compute_qemu_cpus(text, &arena);
    (void)compute_qemu_cpu_flags(text, &arena);
    (void)compute_qemu_machines(text, &arena);
    (void)compute_pci_name(text, "10de", "2204", &arena);
    return 0;
}
