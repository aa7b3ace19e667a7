/* Any text can be a host's file or the output of APT or of a test's guest, and switching a repository changes
 * nothing else. */
#include "core/etc.h"
#include "core/host_name.h"
#include "core/limits.h"
#include "core/packages.h"
#include "core/proof/proof.h"
#include "core/sources.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void switch_last_source(const char *text, bool is_deb822, struct atl_arena *arena)
{
    struct node_sources before;
    struct node_sources after;
    if (node_parse_sources(text, is_deb822, arena, &before, NULL) != ATL_OK || before.count == 0)
        return;
    size_t last = before.count - 1;
    bool is_enabled = !before.entries[last].repository->enabled;
    (void)node_is_proxmox_source(before.entries[last].repository);
    (void)node_find_foreign_suite(before.entries[last].repository, "trixie");
    (void)node_is_debian_source(before.entries[last].repository, is_deb822 ? text : "");
    (void)node_list_prefix(before.entries[last].repository, "trixie", arena);
    (void)node_add_component(&before, last, "contrib", arena);
    atl_assert(node_parse_sources(node_switch_source(&before, last, is_enabled, arena), is_deb822, arena,
                                  &after, NULL) == ATL_OK);
    atl_assert(after.count == before.count && (after.entries[last].repository->enabled != 0) == is_enabled);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    if (size == 0 || size > 8192)
        return 0;
    const char *text = atl_arena_strndup(&arena, (const char *)data, size);
    char *hosts = NULL;
    (void)node_check_hosts(text, text, "n1", &arena, &hosts, NULL);
    (void)node_edit_resolver(text, "a", "::1", &arena);
    (void)node_hide_addresses(node_remove_secrets(text, &arena), &arena);
    node_add_descriptions(node_parse_simulation(text, &arena), text, &arena);
    (void)node_find_newer_kernel(node_parse_installed(text, &arena), "6.1.0-9-amd64");
    (void)node_proof_read_figures(size % 2 == 0 ? NODE_PROOF_DISK : NODE_PROOF_PROCESSOR, text,
                                  (double[2]){0});
    (void)node_proof_compare(text, text + size / 2, &arena);
    (void)node_use_of_keys(text);
    (void)node_use_of_neighbours(text);
    node_judge_host_name(&(struct node_findings){.arena = &arena, .node = "n1"},
                         &(struct node_host_names){.name = "n1", .hosts = text, .mailname = text});
    switch_last_source(text, false, &arena);
    switch_last_source(text, true, &arena);
    return 0;
}
