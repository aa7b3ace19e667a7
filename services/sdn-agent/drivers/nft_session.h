/* The connection to atoll-nft. That program starts at the first request, and again after it has died. */
#ifndef SDN_DRIVERS_NFT_SESSION_H
#define SDN_DRIVERS_NFT_SESSION_H

#include "io/process.h"
#include "pure/base/buf.h"

struct sdn_nft_session {
    struct atl_loop *loop;       /* only owns the process, and never runs */
    struct atl_process *process; /* NULL: not started */
    int fd;
};

enum sdn_nft_mode { SDN_NFT_RUN = 'r', SDN_NFT_CHECK = 'c' };

/*
 * Waits for the result, and appends to `output`, which may be NULL. Errors: ATL_E_INVALID with the first line
 * of the refusal of nftables; ATL_E_ABSENT or ATL_E_IO if the program fails, so that the result is unknown.
 */
enum atl_code sdn_nft_session_run(struct sdn_nft_session *session, enum sdn_nft_mode mode,
                                  const char *commands, struct atl_buf *output, struct atl_error *err);
void sdn_nft_session_done(struct sdn_nft_session *session);

#endif
