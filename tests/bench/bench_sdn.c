/* One round of sdn-agent's core: index the links, read the ports of the guests, plan. The kernel's listing of
 * the links is not part of it. */
#include <string.h>

#include "bench.h"
#include "core/ports/plan.h"

constexpr int ROUNDS = 31;
constexpr int FIRST_GUEST = 100;

static double round_us(struct sdn_links links)
{
    static const char guest[] = "cores: 2\nmemory: 2048\nnet0: virtio=BC:24:11:00:00:01,bridge=vmbr0\n";
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct sdn_port_plan plan = {0};
    struct sdn_ports ports = {0};
    atl_ns began = atl_clock_monotonic();
    sdn_links_index(&links, &arena);
    for (uint32_t i = 1; i < links.count; i++)
        sdn_ports_read(guest, sizeof guest - 1, FIRST_GUEST + i, false, &arena, &ports);
    for (size_t i = 0; i < ports.count; i++) {
        struct sdn_port_record record;
        const struct sdn_port_facts facts = {.links = &links, .record = &record, .is_admitted = true};
        const bool is_planned = sdn_port_adopt(&ports.ports[i], &links, &record) &&
                                sdn_port_plan_plug(&ports.ports[i], &facts, &arena, &plan, NULL) == ATL_OK;
        atl_assert(is_planned);
    }
    sdn_port_plan_leftovers(&links, &arena, &plan);
    atl_assert(plan.count == 1); /* it found the last link, which is down */
    return bench_since(began);
}

static double median_us(uint16_t guests)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct sdn_links links = {.count = (size_t)guests + 1};
    double samples[ROUNDS];
    links.links = atl_arena_array(&arena, struct sdn_link, links.count);
    links.links[0] = (struct sdn_link){.name = "vmbr0", .index = 1, .up = true, .kind = "bridge"};
    for (int i = 1; i <= guests; i++) {
        links.links[i] = (struct sdn_link){.index = i + 1, .master = 1, .up = i < guests};
        (void)atl_copy(links.links[i].name, SDN_NAME_MAX,
                       atl_arena_format(&arena, "tap%di0", FIRST_GUEST + i));
    }
    for (size_t i = 0; i < ROUNDS; i++)
        samples[i] = round_us(links);
    return bench_median(samples, ROUNDS);
}

int main(void)
{
    double few = median_us(40);
    double many = median_us(4000);
    bench_print("40 guest links", few / 1000, "ms");
    bench_print("400 guest links", median_us(400) / 1000, "ms");
    bench_print_guarded("4,000 guest links", many / 1000, "ms");
    bench_print_guarded("  time per link, against 40 links", many / few / 100, "x");
    return 0;
}
