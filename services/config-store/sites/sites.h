/* Runs site-agent while it is needed, and passes its methods on (decision 0044). */
#ifndef CONFIG_SITES_SITES_H
#define CONFIG_SITES_SITES_H

#include "config.h"
#include "io/pool.h"

struct config_sites *config_sites_new(struct config_service *config,
                                      const struct config_service_options *options);
void config_sites_free(struct config_sites **sites);

/* --- shared by this folder --- */

struct config_site_relay {
    struct atl_pool_job job; /* starts or stops the agent; the loop must not wait for systemd */
    struct atl_pool *pool;   /* NULL until then */
    bool is_switching;
    bool is_needed;

    struct config_service *config;
    const char *supervisor;
    atl_ns needed_until; /* a call without a site has started the agent */
    atl_ns next_start;
};

void config_site_relay_serve(struct config_site_relay *relay);
/* Starts or stops site-agent, if that is due. */
void config_site_relay_supervise(struct config_site_relay *relay);

#endif
