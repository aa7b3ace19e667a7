/* The options that act outside the rules, and those that cannot act. */
#ifndef SDN_CORE_FIREWALL_OPTIONS_H
#define SDN_CORE_FIREWALL_OPTIONS_H

#include "pure/config/firewall_file.h"
#include "pure/formats/warnings.h"

constexpr int SDN_FW_SYSCTLS = 3;

/* A file in /proc/sys/net/netfilter. */
struct sdn_fw_sysctl {
    const char *name;
    const char *value;
    bool is_given; /* false: the value is the default */
};

/* What a node's file asks of the kernel, besides the rules. */
struct sdn_fw_kernel {
    struct sdn_fw_sysctl sysctls[SDN_FW_SYSCTLS];
    const char *helpers; /* a list, or NULL */
    bool logs_connections;
};
/* Borrows from the file. */
struct sdn_fw_kernel sdn_fw_kernel_of(const struct atl_fw_file *node);

/* Adds a warning for each valid option of the file that does not have its effect. */
void sdn_fw_options_check(const struct atl_fw_file *cluster, const struct atl_fw_file *file,
                          struct atl_warnings *warnings);

#endif
