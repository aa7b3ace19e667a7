/* Selects and configures the backend from the command-line options. */
#ifndef CONFIG_TREE_DRIVERS_BACKEND_OPTIONS_H
#define CONFIG_TREE_DRIVERS_BACKEND_OPTIONS_H

#include "tree/drivers/backend.h"
#include "tree/drivers/shared.h"

/* The options as text; NULL: not given. */
struct config_backend_choice {
    const char *kind;
    const char *endpoints;
    const char *preferred; /* see struct atl_grpc_options; may be NULL */
    const char *ca_file;
    const char *cert_file;
    const char *key_file;
    const char *quota;
    const char *seal_key; /* file; see struct config_shared_options */
};

/* `options` points into this struct, so keep it until the store is open. */
struct config_backend_chosen {
    const struct config_backend_driver *driver; /* NULL if `shared` is set */
    const struct config_shared_driver *shared;
    struct config_shared_options options;
    struct atl_grpc_tls tls;
    const char *endpoints[ATL_GRPC_ENDPOINTS_MAX];
    char text[1024];
};

/* Errors: ATL_E_INVALID, naming the option. */
enum atl_code config_backend_choose(const struct config_backend_choice *choice, struct atl_loop *loop,
                                    struct config_backend_chosen *ret_chosen, struct atl_error *err);

#endif
