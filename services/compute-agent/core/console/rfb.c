/* The VNC handshake with a client. */
#include "core/console/rfb.h"

#include <openssl/evp.h>
#include <string.h>

enum { VERSION, SECURITY, RESPONSE };
constexpr int VNC_AUTHENTICATION = 2;
constexpr int KEY_SIZE = 8;

/* VNC uses DES with the bits of each key byte reversed. Triple DES with three equal keys is the same. */
static bool is_right_response(const struct compute_rfb *rfb)
{
    unsigned char key[3 * KEY_SIZE] = {0};
    unsigned char expected[COMPUTE_RFB_CHALLENGE + KEY_SIZE];
    size_t length = strnlen(rfb->password, KEY_SIZE);
    for (size_t i = 0; i < sizeof key; i++) {
        unsigned int byte = i % KEY_SIZE < length ? (unsigned char)rfb->password[i % KEY_SIZE] : 0U;
        for (unsigned int bit = 0; bit < 8; bit++)
            key[i] |= (unsigned char)((byte >> bit & 1U) << (7 - bit));
    }
    int size = 0;
    EVP_CIPHER_CTX *cipher = EVP_CIPHER_CTX_new();
    bool good = cipher != NULL && EVP_EncryptInit_ex(cipher, EVP_des_ede3_ecb(), NULL, key, NULL) == 1 &&
                EVP_EncryptUpdate(cipher, expected, &size, rfb->challenge, COMPUTE_RFB_CHALLENGE) == 1;
    EVP_CIPHER_CTX_free(cipher);
    return good && size == COMPUTE_RFB_CHALLENGE &&
           atl_equal_secret(expected, rfb->input, COMPUTE_RFB_CHALLENGE);
}

static enum compute_rfb_event send_challenge(struct compute_rfb *rfb, struct atl_buf *reply)
{
    atl_buf_add(reply, rfb->challenge, sizeof rfb->challenge);
    rfb->state = RESPONSE;
    return COMPUTE_RFB_MORE;
}

static enum compute_rfb_event read_message(struct compute_rfb *rfb, struct atl_buf *reply)
{
    static const char refusal[] = "\0\0\0\1\0\0\0\016wrong password";
    if (rfb->state == SECURITY)
        return rfb->input[0] == VNC_AUTHENTICATION ? send_challenge(rfb, reply) : COMPUTE_RFB_FAULT;
    if (rfb->state == RESPONSE) {
        bool is_right = is_right_response(rfb);
        atl_buf_add(reply, is_right ? "\0\0\0\0" : refusal, is_right ? 4 : sizeof refusal - 1);
        return is_right ? COMPUTE_RFB_ADMITTED : COMPUTE_RFB_FAULT;
    }
    if (memcmp(rfb->input, "RFB 003.00", 10) != 0 || rfb->input[11] != '\n')
        return COMPUTE_RFB_FAULT;
    if (rfb->input[10] != '7' && rfb->input[10] != '8') { /* 3.3: the server chooses the security type */
        atl_buf_add(reply, "\0\0\0\2", 4);
        return send_challenge(rfb, reply);
    }
    atl_buf_add(reply, "\1\2", 2);
    rfb->state = SECURITY;
    return COMPUTE_RFB_MORE;
}

enum compute_rfb_event compute_rfb_read(struct compute_rfb *rfb, const char *bytes, size_t size,
                                        struct atl_buf *reply, size_t *ret_used)
{
    static const size_t sizes[] = {[VERSION] = 12, [SECURITY] = 1, [RESPONSE] = COMPUTE_RFB_CHALLENGE};
    enum compute_rfb_event event = COMPUTE_RFB_MORE;
    size_t used = 0;
    while (used < size && event == COMPUTE_RFB_MORE) {
        rfb->input[rfb->input_size++] = (uint8_t)bytes[used++];
        if (rfb->input_size == sizes[rfb->state]) {
            rfb->input_size = 0;
            event = read_message(rfb, reply);
        }
    }
    *ret_used = used;
    return event;
}
