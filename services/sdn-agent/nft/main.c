/*
 * atoll-nft: runs commands of nftables from its input, like nft, but stays for the next ones.
 *
 * A request is a letter, the commands and a NUL. The letter 'r' runs them in one transaction, and 'c' only
 * checks them. The answer is '+' or '-', the output, a NUL, the error messages and a NUL. The program ignores
 * a request that is cut off, and exits at the end of its input.
 *
 * SPDX-License-Identifier: MIT
 */
/* Security of nft. User: atoll-sdn. Outside input: none. */
#include <malloc.h>
#include <nftables/libnftables.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/prctl.h>

constexpr int LARGE_BYTES = 64 << 10;

static bool answer_request(struct nft_ctx *nft, const char *request)
{
    nft_ctx_set_dry_run(nft, request[0] != 'r');
    if (nft_ctx_buffer_output(nft) != 0 || nft_ctx_buffer_error(nft) != 0)
        return false;
    const int result = nft_run_cmd_from_buffer(nft, request + 1);
    const int size = printf("%c%s%c%s%c", result == 0 ? '+' : '-', nft_ctx_get_output_buffer(nft), '\0',
                            nft_ctx_get_error_buffer(nft), '\0');
    (void)nft_ctx_unbuffer_output(nft);
    (void)nft_ctx_unbuffer_error(nft);
    const bool is_sent = size > 0 && fflush(stdout) == 0;
    if (size > LARGE_BYTES)
        (void)malloc_trim(0);
    return is_sent;
}

int main(void)
{
    /* A late transaction could undo the work of the caller's next process. */
    (void)prctl(PR_SET_PDEATHSIG, SIGKILL);
    struct nft_ctx *nft = nft_ctx_new(NFT_CTX_DEFAULT);
    if (nft == NULL)
        return 1;
    for (bool goes_on = true; goes_on;) {
        char *request = NULL;
        size_t capacity = 0;
        const ssize_t size = getdelim(&request, &capacity, '\0', stdin);
        goes_on = size >= 2 && request[size - 1] == '\0' && answer_request(nft, request);
        free(request);
    }
    nft_ctx_free(nft);
    return 0;
}
