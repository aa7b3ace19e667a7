/* Turns a request of the API into a new text of the interfaces file. */
#ifndef SDN_CORE_HOST_EDIT_H
#define SDN_CORE_HOST_EDIT_H

#include "atoll/network/v1/root.pb-c.h"
#include "core/host/check.h"

/*
 * Changes only the lines that the request concerns. The request must have passed atl_validate(). The caller
 * reads the new text, and passes it to sdn_host_check().
 *
 * Errors: ATL_E_INVALID, ATL_E_EXISTS, ATL_E_ABSENT; ATL_E_STATE the file has a fault, the interface is in a
 * sourced file, or another interface uses it.
 */
enum atl_code sdn_host_edit(const struct sdn_host_config *config, const struct sdn_links *links,
                            const Atoll__Network__V1__StageInterface *request, struct atl_arena *arena,
                            const char **ret_text, struct atl_error *err);

/* Errors: ATL_E_STATE a sourced file has a stanza of the interface. `iface` may be NULL. */
enum atl_code sdn_host_require_main_file(const struct sdn_host_config *config, const struct sdn_iface *iface,
                                         struct atl_arena *arena, struct atl_error *err);

#endif
