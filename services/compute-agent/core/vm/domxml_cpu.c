/* Processor, features and clock of a domain. */
#include "core/vm/config.h"
#include "core/vm/cpu_flags.h"
#include "core/vm/domxml.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "pure/base/array.h"
#include "pure/base/text.h"
#include "pure/formats/lines.h"

/* Levels of the x86-64 psABI, which neither QEMU nor libvirt knows by these names. */
static const struct cpu_level {
    const char *name;
    const char *flags;
} cpu_levels[] = {
    {"x86-64-v2", "cx16,lahf_lm,pni,popcnt,sse4.1,sse4.2,ssse3"},
    {"x86-64-v2-AES", "aes,cx16,lahf_lm,pni,popcnt,sse4.1,sse4.2,ssse3"},
    {"x86-64-v3",
     "abm,aes,avx,avx2,bmi1,bmi2,cx16,f16c,fma,lahf_lm,movbe,pni,popcnt,sse4.1,sse4.2,ssse3,xsave"},
    {"x86-64-v4",
     "abm,aes,avx,avx2,avx512bw,avx512cd,avx512dq,avx512f,avx512vl,bmi1,bmi2,cx16,f16c,fma,lahf_lm,"
     "movbe,pni,popcnt,sse4.1,sse4.2,ssse3,xsave"},
};

static const struct cpu_level *cpu_level(const char *type)
{
    return ATL_FIND(cpu_levels, ATL_COUNT(cpu_levels), name, type);
}

/* /proc/cpuinfo writes sse4_1 for sse4.1. */
static bool has_flags(const char *present, const char *needed, struct atl_arena *arena)
{
    char *rest = atl_arena_strdup(arena, needed);
    for (char *flag = strsep(&rest, ","); flag != NULL; flag = strsep(&rest, ",")) {
        char *dot = strchr(flag, '.');
        if (dot != NULL)
            *dot = '_';
        if (strstr(present, atl_arena_format(arena, " %s ", flag)) == NULL)
            return false;
    }
    return true;
}

const char *compute_cpu_host_level(const char *cpuinfo, struct atl_arena *arena)
{
    const char *line = strstr(cpuinfo, "\nflags");
    const char *flags =
        line != NULL ? atl_arena_format(arena, "%.*s ", (int)strcspn(line + 1, "\n"), line + 1) : "";
    const char *best = "kvm64";
    for (size_t i = 0; i < ATL_COUNT(cpu_levels) && has_flags(flags, cpu_levels[i].flags, arena); i++)
        best = cpu_levels[i].name;
    return best;
}

const char *compute_cpu_lower_level(const char *one, const char *other)
{
    const struct cpu_level *first = cpu_level(one);
    const struct cpu_level *second = cpu_level(other);
    if (first == NULL || second == NULL)
        return "kvm64";
    return (first < second ? first : second)->name;
}

static void cpu_feature(struct compute_xml *xml, const char *policy, const char *name, size_t length)
{
    char word[64];
    if (length == 0 || length >= sizeof word)
        return;
    memcpy(word, name, length);
    word[length] = '\0';
    if (atl_text_begins(word, "hv-")) /* Hyper-V enlightenments belong in <features> */
        return;
    compute_xml_empty(xml, "feature", "policy", policy, "name", word, NULL);
}

bool compute_cpu_is_generic(const char *model)
{
    return cpu_level(model) != NULL || compute_list_has("host,max,kvm32,kvm64,qemu32,qemu64", model);
}

/* Returns the flags with the host's name for nested-virt. */
static const char *host_flags(const struct compute_guest *guest)
{
    static const char nested[] = "nested-virt";
    const Atoll__Qemu__V1__Cpu *cpu = compute_guest_cpu(guest);
    const char *flags = cpu != NULL && cpu->flags != NULL ? cpu->flags : "";
    const char *at = strstr(flags, nested);
    if (at == NULL)
        return flags;
    return atl_arena_format(guest->arena, "%.*s%s%s", (int)(at - flags), flags,
                            guest->machine->is_amd ? "svm" : "vmx", at + strlen(nested));
}

static struct compute_cpu_flags split_flags(const struct compute_guest *guest)
{
    return compute_cpu_flags_split(host_flags(guest), guest->arena);
}

static void cpu_flags(struct compute_xml *xml, const char *flags)
{
    for (const char *at = flags; *at != '\0';) {
        size_t length = strcspn(at, ";, ");
        if (length > 1 && (at[0] == '+' || at[0] == '-'))
            cpu_feature(xml, at[0] == '+' ? "require" : "disable", at + 1, length - 1);
        at += length;
        at += strspn(at, ";, ");
    }
}

/* libvirt refuses a feature that is named twice, so the guest's own flags replace those of the model. */
static void cpu_model_flags(const struct compute_guest *guest, struct compute_xml *xml, const char *flags)
{
    const char *own = split_flags(guest).for_libvirt;
    char *rest = atl_arena_strdup(guest->arena, flags);
    for (const char *flag = strsep(&rest, ","); flag != NULL; flag = strsep(&rest, ","))
        if (!compute_list_has(own, atl_arena_format(guest->arena, "+%s", flag)) &&
            !compute_list_has(own, atl_arena_format(guest->arena, "-%s", flag)))
            cpu_feature(xml, "require", flag, strlen(flag));
}

static void cpu_level_flags(const struct compute_guest *guest, struct compute_xml *xml,
                            const struct cpu_level *level)
{
    /* Under the emulator of QEMU 7.2, Linux does not boot with xsave alone. */
    if (strstr(level->flags, "xsave") != NULL && !compute_uses_kvm(guest->config, guest->machine))
        cpu_model_flags(guest, xml, "xsaveopt");
    cpu_model_flags(guest, xml, level->flags);
}

static void cpu_topology(const Atoll__Qemu__V1__Config *config, struct compute_xml *xml)
{
    uint32_t max = compute_vcpus_max(config);
    uint32_t cores =
        config->has_cores && config->cores > 0 && config->cores <= max ? (uint32_t)config->cores : 1;
    compute_xml_begin(xml, "topology");
    compute_xml_attr_uint(xml, "sockets", max / cores);
    compute_xml_attr_uint(xml, "dies", 1);
    compute_xml_attr_uint(xml, "cores", cores);
    compute_xml_attr_uint(xml, "threads", 1);
    compute_xml_end(xml);
}

/* "0-1;3" -> "0-1,3", as libvirt writes sets. */
static const char *cpu_set(const char *text, struct atl_arena *arena)
{
    char *out = atl_arena_strdup(arena, text);
    for (char *at = out; *at != '\0'; at++)
        if (*at == ';')
            *at = ',';
    return out;
}

static void numa_cell(struct compute_xml *xml, uint64_t id, const char *cpus, uint64_t mib)
{
    compute_xml_begin(xml, "cell");
    compute_xml_attr_uint(xml, "id", id);
    compute_xml_attr(xml, "cpus", cpus);
    compute_xml_attr_uint(xml, "memory", mib);
    compute_xml_attr(xml, "unit", "MiB");
    compute_xml_end(xml);
}

static void cpu_numa(const struct compute_guest *guest, struct compute_xml *xml)
{
    const Atoll__Qemu__V1__Config *config = guest->config;
    if (!config->has_numa || !config->numa)
        return;
    compute_xml_begin(xml, "numa");
    uint64_t remaining_mib = compute_memory_mib(config);
    uint32_t max = compute_vcpus_max(config);
    uint32_t cores =
        config->has_cores && config->cores > 0 && config->cores <= max ? (uint32_t)config->cores : 1;
    uint32_t sockets = max / cores;
    for (size_t i = 0; i < config->n_numa_node; i++) {
        const Atoll__Qemu__V1__Numa *cell = config->numa_node[i]->value;
        uint64_t mib = cell->has_memory && cell->memory >= 1 ? (uint64_t)cell->memory : 0;
        numa_cell(xml, i, cpu_set(cell->cpus ?: "0", guest->arena), mib);
    }
    for (uint32_t i = 0; config->n_numa_node == 0 && i < sockets; i++) {
        uint64_t share = remaining_mib / (sockets - i);
        char cpus[32];
        (void)snprintf(cpus, sizeof cpus, "%u-%u", i * cores, i * cores + cores - 1);
        numa_cell(xml, i, cpus, share);
        remaining_mib -= share;
    }
    compute_xml_end(xml);
}

static void numa_tune(const struct compute_guest *guest, struct compute_xml *xml)
{
    const Atoll__Qemu__V1__Config *config = guest->config;
    bool begun = false;
    for (size_t i = 0; config->numa && i < config->n_numa_node; i++) {
        const Atoll__Qemu__V1__Numa *cell = config->numa_node[i]->value;
        if (cell->hostnodes == NULL)
            continue;
        if (!begun)
            compute_xml_begin(xml, "numatune");
        begun = true;
        const char *policy =
            cell->policy == NULL || strcmp(cell->policy, "bind") == 0 ? "strict" : cell->policy;
        compute_xml_begin(xml, "memnode");
        compute_xml_attr_uint(xml, "cellid", i);
        compute_xml_attr(xml, "mode", policy);
        compute_xml_attr(xml, "nodeset", cpu_set(cell->hostnodes, guest->arena));
        compute_xml_end(xml);
    }
    if (begun)
        compute_xml_end(xml);
}

const Atoll__Qemu__V1__Cpu *compute_guest_cpu(const struct compute_guest *guest)
{
    return guest->machine->custom_cpu ?: guest->config->cpu;
}

/* Returns the setting, or the width for a guest whose memory exceeds QEMU's default of 40 bits, or NULL. */
static const char *address_bits(const struct compute_guest *guest, bool host_model)
{
    constexpr int DEFAULT_BITS = 40;
    constexpr int DEVICES_MIB = 64 << 10;
    constexpr int TIB_MIB = 1 << 20;
    const Atoll__Qemu__V1__Cpu *cpu = compute_guest_cpu(guest);
    if (cpu != NULL && cpu->phys_bits != NULL)
        return cpu->phys_bits;
    uint64_t mib =
        compute_memory_mib(guest->config) * (compute_can_hotplug_memory(guest->config) ? 2 : 1) + DEVICES_MIB;
    if (host_model || mib <= TIB_MIB || compute_is_arm(guest->config))
        return NULL;
    unsigned int bits = DEFAULT_BITS;
    while (bits < 52 &&
           UINT64_C(1) << (bits - 20) < mib + TIB_MIB) /* for AMD, QEMU puts the memory above 1 TiB */
        bits++;
    return atl_arena_format(guest->arena, "%u", bits);
}

/* libvirt passes the host's width through only together with the host's model. */
static void cpu_address_width(const char *bits, bool host_model, struct compute_xml *xml)
{
    if (bits != NULL && strcmp(bits, "host") != 0)
        compute_xml_empty(xml, "maxphysaddr", "mode", "emulate", "bits", bits, NULL);
    else if (bits != NULL && host_model)
        compute_xml_empty(xml, "maxphysaddr", "mode", "passthrough", NULL);
}

void compute_xml_cpu(const struct compute_guest *guest, struct compute_xml *xml)
{
    const Atoll__Qemu__V1__Config *config = guest->config;
    const Atoll__Qemu__V1__Cpu *cpu = compute_guest_cpu(guest);
    bool kvm = compute_uses_kvm(config, guest->machine);
    const char *type = compute_is_arm(config) ? "cortex-a57" : "kvm64";
    if (cpu != NULL && cpu->cputype != NULL)
        type = cpu->cputype;
    const struct cpu_level *level = cpu_level(type);
    compute_xml_begin(xml, "cpu");
    if (strcmp(type, "host") == 0 && kvm) {
        compute_xml_attr(xml, "mode", "host-passthrough");
        compute_xml_attr(xml, "check", "none");
        compute_xml_attr(xml, "migratable", "on");
    } else if (strcmp(type, "host") == 0 || strcmp(type, "max") == 0) {
        compute_xml_attr(xml, "mode", "maximum"); /* without KVM there is no host model to pass through */
        compute_xml_attr(xml, "check", "none");
    } else {
        compute_xml_attr(xml, "mode", "custom");
        compute_xml_attr(xml, "match", "exact");
        compute_xml_attr(xml, "check", "none");
        compute_xml_element(xml, "model",
                            level != NULL || guest->machine->bypasses_cpu_map ? "qemu64" : type);
    }
    cpu_topology(config, xml);
    cpu_address_width(address_bits(guest, kvm && strcmp(type, "host") == 0), kvm && strcmp(type, "host") == 0,
                      xml);
    if (level != NULL)
        cpu_level_flags(guest, xml, level);
    if (strcmp(type, "kvm64") == 0 && compute_has_pve_hardware(config)) /* 64-bit Windows needs lahf_lm */
        cpu_model_flags(guest, xml, "lahf_lm,sep");
    if (!guest->machine->bypasses_cpu_map)
        cpu_flags(xml, split_flags(guest).for_libvirt);
    cpu_numa(guest, xml);
    compute_xml_end(xml);
    numa_tune(guest, xml);
}

static bool cpu_has_flag(const struct compute_guest *guest, const char *flag)
{
    return compute_list_has(split_flags(guest).for_libvirt, flag);
}

static bool has_paravirtual_spinlocks(const struct compute_guest *guest)
{
    return compute_uses_kvm(guest->config, guest->machine) && compute_has_pve_hardware(guest->config) &&
           !compute_is_arm(guest->config) && !compute_list_has(split_flags(guest).for_qemu, "-kvm-pv-unhalt");
}

static bool is_modern_windows(const char *os)
{
    return strcmp(os, "win7") != 0 && atl_text_begins(os, "win");
}

static void add_enlightenments(const struct compute_guest *guest, const Atoll__Qemu__V1__Cpu *cpu,
                               struct atl_buf *option)
{
    atl_buf_text(option, ",hv-time=on,hv-relaxed=on,hv-vapic=on,hv-spinlocks=0x1fff");
    if (is_modern_windows(guest->config->ostype))
        atl_buf_text(option, ",hv-vpindex=on,hv-runtime=on,hv-synic=on,hv-stimer=on,hv-reset=on");
    if (is_modern_windows(guest->config->ostype) && compute_has_pve_hardware(guest->config))
        atl_buf_text(option, ",hv-ipi=on");
    if (cpu->hv_vendor_id != NULL)
        atl_buf_printf(option, ",hv-vendor-id=%s", cpu->hv_vendor_id);
}

static const char *flag_options(const struct compute_guest *guest)
{
    const char *options = "";
    char *rest = atl_arena_strdup(guest->arena, split_flags(guest).for_qemu);
    for (const char *flag = NULL; (flag = atl_text_item(&rest, ",;")) != NULL;)
        options = atl_arena_format(guest->arena, "%s-global x86_64-cpu.%s=%s ", options, flag + 1,
                                   flag[0] == '+' ? "on" : "off");
    return options;
}

/* The option -cpu replaces libvirt's, so it repeats what compute_xml_cpu() and compute_xml_features() write.
 */
const char *compute_cpu_option(const struct compute_guest *guest)
{
    const Atoll__Qemu__V1__Cpu *cpu = compute_guest_cpu(guest);
    if (!guest->machine->bypasses_cpu_map || cpu == NULL)
        return flag_options(guest);
    const bool kvm = compute_uses_kvm(guest->config, guest->machine);
    const char *bits = address_bits(guest, false);
    ATL_BUF_AT_EXIT struct atl_buf option = {0};
    atl_buf_printf(&option, "-cpu %s", cpu->cputype);
    for (const char *at = host_flags(guest); *at != '\0'; at += strspn(at, ";, ")) {
        const int length = (int)strcspn(at, ";, ");
        if (length > 1 && (kvm || !atl_text_begins(at + 1, "hv-")))
            atl_buf_printf(&option, ",%.*s=%s", length - 1, at + 1, at[0] == '+' ? "on" : "off");
        at += length;
    }
    if (bits != NULL && strcmp(bits, "host") != 0)
        atl_buf_printf(&option, ",phys-bits=%s", bits);
    if (has_paravirtual_spinlocks(guest))
        atl_buf_text(&option, ",kvm-pv-unhalt=on");
    if (kvm && cpu->hidden)
        atl_buf_text(&option, ",kvm=off");
    if (kvm && compute_is_windows(guest->config))
        add_enlightenments(guest, cpu, &option);
    /* White space or a quote would let a user add options. */
    return strpbrk(option.data + strlen("-cpu "), " \t\r\n'\"\\") == NULL
               ? atl_arena_format(guest->arena, "%s ", option.data)
               : "";
}

/* Hyper-V enlightenments make Windows much faster. Only KVM provides them. */
static void features_hyperv(const struct compute_guest *guest, struct compute_xml *xml)
{
    const Atoll__Qemu__V1__Cpu *cpu = compute_guest_cpu(guest);
    bool modern = is_modern_windows(guest->config->ostype);
    static const char *const basic[] = {"relaxed", "vapic"};
    static const char *const more[] = {"vpindex", "runtime", "synic", "stimer", "reset"};
    compute_xml_begin(xml, "hyperv");
    compute_xml_attr(xml, "mode", "custom");
    for (size_t i = 0; i < ATL_COUNT(basic); i++)
        compute_xml_empty(xml, basic[i], "state", "on", NULL);
    compute_xml_empty(xml, "spinlocks", "state", "on", "retries", "8191", NULL);
    for (size_t i = 0; modern && i < ATL_COUNT(more); i++)
        compute_xml_empty(xml, more[i], "state", "on", NULL);
    if (modern && compute_has_pve_hardware(guest->config))
        compute_xml_empty(xml, "ipi", "state", "on", NULL);
    if (cpu_has_flag(guest, "+hv-tlbflush"))
        compute_xml_empty(xml, "tlbflush", "state", "on", NULL);
    if (cpu_has_flag(guest, "+hv-evmcs"))
        compute_xml_empty(xml, "evmcs", "state", "on", NULL);
    if (cpu != NULL && cpu->hv_vendor_id != NULL)
        compute_xml_empty(xml, "vendor_id", "state", "on", "value", cpu->hv_vendor_id, NULL);
    compute_xml_end(xml);
}

void compute_xml_features(const struct compute_guest *guest, struct compute_xml *xml)
{
    const Atoll__Qemu__V1__Config *config = guest->config;
    bool kvm = compute_uses_kvm(config, guest->machine);
    compute_xml_begin(xml, "features");
    if (!config->has_acpi || config->acpi)
        compute_xml_empty(xml, "acpi", NULL);
    if (compute_is_arm(config)) /* version 2 supports only 8 processors */
        compute_xml_empty(xml, "gic", "version", "3", NULL);
    else
        compute_xml_empty(xml, "apic", NULL);
    if (kvm && compute_is_windows(config))
        features_hyperv(guest, xml);
    if (has_paravirtual_spinlocks(guest))
        compute_xml_empty(xml, "pvspinlock", "state", "on", NULL);
    compute_xml_platform_features(guest, xml);
    const Atoll__Qemu__V1__Cpu *cpu = compute_guest_cpu(guest);
    if (kvm && cpu != NULL && cpu->has_hidden && cpu->hidden) {
        compute_xml_begin(xml, "kvm");
        compute_xml_empty(xml, "hidden", "state", "on", NULL);
        compute_xml_end(xml);
    }
    compute_xml_end(xml);
}

/* Days since 1970-01-01 of a date of the Gregorian calendar. */
static int64_t days_since_epoch(int64_t year, int64_t month, int64_t day)
{
    year -= month <= 2;
    int64_t era = (year >= 0 ? year : year - 399) / 400;
    int64_t of_era = year - era * 400;
    int64_t of_year = (153 * (month + (month > 2 ? -3 : 9)) + 2) / 5 + day - 1;
    return era * 146097 + of_era * 365 + of_era / 4 - of_era / 100 + of_year - 719468;
}

/* "2026-11-20T14:48:15" -> seconds, as if it were UTC; false for "now" and anything else. */
static bool start_date(const char *text, int64_t *ret_seconds)
{
    int parts[6] = {0};
    if (text == NULL)
        return false;
    int got = sscanf(text, "%4d-%2d-%2dT%2d:%2d:%2d", &parts[0], &parts[1], &parts[2], &parts[3], &parts[4],
                     &parts[5]);
    if (got != 3 && got != 6)
        return false;
    if (parts[1] < 1 || parts[1] > 12 || parts[2] < 1 || parts[2] > 31)
        return false;
    *ret_seconds =
        days_since_epoch(parts[0], parts[1], parts[2]) * 86400 + parts[3] * 3600 + parts[4] * 60 + parts[5];
    return *ret_seconds >= 0;
}

void compute_xml_clock(const struct compute_guest *guest, struct compute_xml *xml)
{
    const Atoll__Qemu__V1__Config *config = guest->config;
    bool windows = compute_is_windows(config);
    bool local = config->has_localtime ? config->localtime : windows;
    int64_t seconds = 0;
    compute_xml_begin(xml, "clock");
    if (start_date(config->startdate, &seconds)) {
        compute_xml_attr(xml, "offset", "absolute");
        compute_xml_attr_uint(xml, "start", (uint64_t)seconds);
    } else {
        compute_xml_attr(xml, "offset", local ? "localtime" : "utc");
    }
    if (windows || (config->has_tdf && config->tdf))
        compute_xml_empty(xml, "timer", "name", "rtc", "tickpolicy", "catchup", NULL);
    if (windows && !compute_is_arm(config))
        compute_xml_empty(xml, "timer", "name", "hpet", "present", "no", NULL);
    if (windows && compute_uses_kvm(config, guest->machine))
        compute_xml_empty(xml, "timer", "name", "hypervclock", "present", "yes", NULL);
    compute_xml_end(xml);
}
