/* Automatic ballooning and the pace of KSM. */
#include "core/vm/balloon.h"

#define MIB         (UINT64_C(1) << 20)
#define RESERVE_MIN (128 * MIB)
#define STEP_MIN    (128 * MIB)

constexpr int STEPS_PER_VM = 32;
constexpr int DEAD_BAND_PARTS = 100;
constexpr int SEARCH_ROUNDS = 64;
constexpr int RESERVE_PARTS = 8;
constexpr int NODE_RESERVE_PARTS = 20;
constexpr int KSM_START_PERCENT = 75;
constexpr int KSM_STOP_PERCENT = 70;
constexpr int KSM_BOOST = 300;
constexpr int KSM_DECAY = 50;
constexpr int KSM_PAGES_MAX = 1250;

static uint64_t clamp(uint64_t value, uint64_t low, uint64_t high)
{
    if (value < low)
        return low;
    return value < high ? value : high;
}

static uint64_t reduce(uint64_t value, uint64_t amount)
{
    return value > amount ? value - amount : 0;
}

static uint64_t step_toward(const struct compute_balloon *vm, uint64_t size)
{
    const uint64_t step = clamp(vm->most / STEPS_PER_VM, STEP_MIN, UINT64_MAX);
    return vm->now < vm->least ? size : clamp(size, reduce(vm->now, step), vm->now + step);
}

/* A guest keeps this much free memory, so that the balloon does not make it swap or kill a process. */
static uint64_t reserve_of(const struct compute_balloon *vm)
{
    return clamp(reduce(vm->now, vm->spare) / RESERVE_PARTS, RESERVE_MIN, UINT64_MAX);
}

/* Returns what a guest needs to refill its reserve, once it has used a quarter of it. */
static uint64_t shortage_of(const struct compute_balloon *vm)
{
    const uint64_t reserve = reserve_of(vm);
    if (vm->shares == 0 || vm->spare >= reserve / 4 * 3)
        return 0;
    return clamp(reserve - vm->spare, 0, reduce(vm->most, vm->now));
}

/* The smallest size for a VM that is above its minimum. */
static uint64_t lowest_size(const struct compute_balloon *vm)
{
    return clamp(reduce(vm->now, reduce(vm->spare, reserve_of(vm))), vm->least, vm->now);
}

/* level: the bytes above the minimum that one share gives. direction: the sign of the node's change. */
static uint64_t size_at(const struct compute_balloon *vm, double level, int direction)
{
    if (vm->now < vm->least)
        return vm->least;
    if (vm->shares == 0)
        return lowest_size(vm);

    const double fair = (double)vm->least + level * vm->shares;
    const uint64_t low = direction < 0 ? lowest_size(vm) : vm->now;
    const uint64_t high = direction > 0 ? vm->most : vm->now;
    return clamp(fair < (double)vm->most ? (uint64_t)fair : vm->most, low, high > low ? high : low);
}

static int64_t change_at(const struct compute_balloon *vms, size_t count, double level, int direction)
{
    int64_t change = 0;
    for (size_t i = 0; i < count; i++)
        change += (int64_t)size_at(&vms[i], level, direction) - (int64_t)vms[i].now;
    return change;
}

/* Returns the highest level whose change does not exceed the goal, or 0. */
static double find_level(const struct compute_balloon *vms, size_t count, int64_t goal, int direction)
{
    double low = 0;
    double high = 0;
    for (size_t i = 0; i < count; i++)
        high = (double)vms[i].most > high ? (double)vms[i].most : high;
    for (int round = 0; round < SEARCH_ROUNDS; round++) {
        const double middle = (low + high) / 2;
        if (change_at(vms, count, middle, direction) <= goal)
            low = middle;
        else
            high = middle;
    }
    return low;
}

void compute_balloons_plan(const struct compute_node_memory *node, struct compute_balloon *vms, size_t count)
{
    const int64_t used = (int64_t)reduce(node->total, node->available);
    const int64_t goal = (int64_t)(node->total / 100 * node->target_percent) - used;
    const int64_t dead_band = (int64_t)(node->total / DEAD_BAND_PARTS);
    const int direction = (goal > dead_band) - (goal < -dead_band);
    const double level = find_level(vms, count, goal, direction);
    uint64_t room = reduce(node->available, node->total / NODE_RESERVE_PARTS);

    for (struct compute_balloon *vm = vms; vm < vms + count; vm++) {
        const uint64_t relief = clamp(shortage_of(vm), 0, room);
        const uint64_t size = clamp(step_toward(vm, size_at(vm, level, direction)),
                                    relief > 0 ? vm->now + relief : 0, UINT64_MAX);
        room -= relief;
        const bool is_limit = size == vm->least || size == vm->most;
        const bool is_tiny = reduce(size, vm->now) + reduce(vm->now, size) < MIB;
        vm->wanted = is_tiny && !is_limit ? vm->now : size;
    }
}

uint32_t compute_ksm_pages(const struct compute_node_memory *node, uint32_t pages)
{
    const uint64_t used = reduce(node->total, node->available);
    if (node->total > 0 && used >= node->total / 100 * KSM_START_PERCENT)
        return (uint32_t)clamp((uint64_t)pages + KSM_BOOST, 0, KSM_PAGES_MAX);
    if (pages == 0 || used < node->total / 100 * KSM_STOP_PERCENT)
        return 0;
    return (uint32_t)clamp(reduce(pages, KSM_DECAY), KSM_DECAY, KSM_PAGES_MAX);
}
