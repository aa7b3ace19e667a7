/* SHA-256 (FIPS 180-4) and MD5 (RFC 1321) for 16 messages at once. Decision 0021 gives the reasons. */
#include "backup/format/lanes.h"

#include <endian.h>
#include <openssl/crypto.h>
#include <string.h>

#ifdef __x86_64__
#include <immintrin.h>

#define WITH_AVX512 __attribute__((target("avx512f,avx512bw")))

constexpr int ROUNDS = 64;
constexpr int STATE_WORDS = 8;
constexpr int BLOCK_WORDS = 16;
constexpr int PREFETCH_BYTES = 256;
/* Truth tables of three inputs. */
constexpr int XOR = 0x96;
constexpr int CHOICE = 0xca;
constexpr int MAJORITY = 0xe8;
constexpr int MD5_LAST = 0x39;

#define ROTATE(x, bits)       _mm512_ror_epi32(x, bits)
#define LOGIC(table, x, y, z) _mm512_ternarylogic_epi32(x, y, z, table)
#define ADD(x, y, z)          _mm512_add_epi32(_mm512_add_epi32(x, y), z)

static const uint32_t initial_state[STATE_WORDS] = {
    0x6a09e667, 0xbb67ae85, 0x3c6ef372, 0xa54ff53a, 0x510e527f, 0x9b05688c, 0x1f83d9ab, 0x5be0cd19,
};
static const uint32_t round_constants[ROUNDS] = {
    0x428a2f98, 0x71374491, 0xb5c0fbcf, 0xe9b5dba5, 0x3956c25b, 0x59f111f1, 0x923f82a4, 0xab1c5ed5,
    0xd807aa98, 0x12835b01, 0x243185be, 0x550c7dc3, 0x72be5d74, 0x80deb1fe, 0x9bdc06a7, 0xc19bf174,
    0xe49b69c1, 0xefbe4786, 0x0fc19dc6, 0x240ca1cc, 0x2de92c6f, 0x4a7484aa, 0x5cb0a9dc, 0x76f988da,
    0x983e5152, 0xa831c66d, 0xb00327c8, 0xbf597fc7, 0xc6e00bf3, 0xd5a79147, 0x06ca6351, 0x14292967,
    0x27b70a85, 0x2e1b2138, 0x4d2c6dfc, 0x53380d13, 0x650a7354, 0x766a0abb, 0x81c2c92e, 0x92722c85,
    0xa2bfe8a1, 0xa81a664b, 0xc24b8b70, 0xc76c51a3, 0xd192e819, 0xd6990624, 0xf40e3585, 0x106aa070,
    0x19a4c116, 0x1e376c08, 0x2748774c, 0x34b0bcb5, 0x391c0cb3, 0x4ed8aa4a, 0x5b9cca4f, 0x682e6ff3,
    0x748f82ee, 0x78a5636f, 0x84c87814, 0x8cc70208, 0x90befffa, 0xa4506ceb, 0xbef9a3f7, 0xc67178f2,
};

/* Afterwards, words[i] holds word i of the block of each lane. Four perfect shuffles transpose the matrix. */
WITH_AVX512 static inline void load_block(const uint8_t *const *data, size_t offset, __m512i *words)
{
    const __m512i big_endian = _mm512_set4_epi32(0x0c0d0e0f, 0x08090a0b, 0x04050607, 0x00010203);
    const __m512i low = _mm512_setr_epi32(0, 16, 1, 17, 2, 18, 3, 19, 4, 20, 5, 21, 6, 22, 7, 23);
    const __m512i high = _mm512_add_epi32(low, _mm512_set1_epi32(8));
#pragma GCC unroll 16
    for (size_t i = 0; i < ATL_PBS_LANES; i++) {
        __builtin_prefetch((const void *)((uintptr_t)data[i] + offset + PREFETCH_BYTES), 0, 2);
        words[i] = _mm512_shuffle_epi8(_mm512_loadu_si512(data[i] + offset), big_endian);
    }
#pragma GCC unroll 4
    for (int turn = 0; turn < 4; turn++) {
        __m512i mixed[BLOCK_WORDS];
#pragma GCC unroll 8
        for (size_t i = 0; i < BLOCK_WORDS / 2; i++) {
            mixed[2 * i] = _mm512_permutex2var_epi32(words[i], low, words[i + BLOCK_WORDS / 2]);
            mixed[2 * i + 1] = _mm512_permutex2var_epi32(words[i], high, words[i + BLOCK_WORDS / 2]);
        }
#pragma GCC unroll 16
        for (size_t i = 0; i < BLOCK_WORDS; i++)
            words[i] = mixed[i];
    }
}

/* `words` is a ring of the last 16 words of the message schedule. */
WITH_AVX512 static inline __m512i next_word(__m512i *words, size_t round)
{
    __m512i *word = &words[round % BLOCK_WORDS];
    if (round >= BLOCK_WORDS) {
        const __m512i x = words[(round - 15) % BLOCK_WORDS], y = words[(round - 2) % BLOCK_WORDS];
        *word = ADD(_mm512_add_epi32(*word, words[(round - 7) % BLOCK_WORDS]),
                    LOGIC(XOR, ROTATE(x, 7), ROTATE(x, 18), _mm512_srli_epi32(x, 3)),
                    LOGIC(XOR, ROTATE(y, 17), ROTATE(y, 19), _mm512_srli_epi32(y, 10)));
    }
    return *word;
}

WITH_AVX512 static void add_blocks(__m512i *state, const uint8_t *const *data, size_t size)
{
    for (size_t offset = 0; offset < size; offset += ATL_PBS_LANE_BLOCK_BYTES) {
        __m512i words[BLOCK_WORDS];
        __m512i a = state[0], b = state[1], c = state[2], d = state[3];
        __m512i e = state[4], f = state[5], g = state[6], h = state[7];
        load_block(data, offset, words);
#pragma GCC unroll 64
        for (size_t round = 0; round < ROUNDS; round++) {
            const __m512i constant = _mm512_set1_epi32((int)round_constants[round]);
            const __m512i sum = ADD(ADD(h, constant, next_word(words, round)), LOGIC(CHOICE, e, f, g),
                                    LOGIC(XOR, ROTATE(e, 6), ROTATE(e, 11), ROTATE(e, 25)));
            const __m512i first =
                ADD(LOGIC(MAJORITY, a, b, c), LOGIC(XOR, ROTATE(a, 2), ROTATE(a, 13), ROTATE(a, 22)), sum);
            h = g, g = f, f = e, e = _mm512_add_epi32(d, sum);
            d = c, c = b, b = a, a = first;
        }
        const __m512i results[STATE_WORDS] = {a, b, c, d, e, f, g, h};
#pragma GCC unroll 8
        for (size_t i = 0; i < STATE_WORDS; i++)
            state[i] = _mm512_add_epi32(state[i], results[i]);
    }
}

/* The last block holds the key's salt, the end mark and the length in bits. */
static void make_last_block(const struct atl_pbs_key *key, size_t size, uint8_t *block)
{
    const size_t salt_bytes = key ? sizeof key->id_key : 0;
    const uint64_t bits = htobe64(((uint64_t)size + salt_bytes) * 8);
    memset(block, 0, ATL_PBS_LANE_BLOCK_BYTES);
    if (key)
        memcpy(block, key->id_key, salt_bytes);
    block[salt_bytes] = 0x80;
    memcpy(block + ATL_PBS_LANE_BLOCK_BYTES - sizeof bits, &bits, sizeof bits);
}

WITH_AVX512 static void hash_together(struct atl_pbs_lane *lanes, size_t count, size_t size)
{
    uint8_t last_blocks[ATL_PBS_LANES][ATL_PBS_LANE_BLOCK_BYTES];
    const uint8_t *data[ATL_PBS_LANES], *last[ATL_PBS_LANES];
    __m512i state[STATE_WORDS];
    for (size_t i = 0; i < ATL_PBS_LANES; i++) {
        const struct atl_pbs_lane *lane = &lanes[i < count ? i : 0];
        make_last_block(lane->key, size, last_blocks[i]);
        data[i] = lane->data;
        last[i] = last_blocks[i];
    }
    for (size_t word = 0; word < STATE_WORDS; word++)
        state[word] = _mm512_set1_epi32((int)initial_state[word]);
    add_blocks(state, data, size);
    add_blocks(state, last, ATL_PBS_LANE_BLOCK_BYTES);
    OPENSSL_cleanse(last_blocks, sizeof last_blocks);
    for (size_t word = 0; word < STATE_WORDS; word++) {
        uint32_t values[ATL_PBS_LANES];
        _mm512_storeu_si512(values, state[word]);
        for (size_t i = 0; i < count; i++) {
            const uint32_t value = htobe32(values[i]);
            memcpy(lanes[i].digest.bytes + word * sizeof value, &value, sizeof value);
        }
    }
}

/* --- messages of different sizes --- */

static const uint32_t md5_initial_state[] = {0x67452301, 0xefcdab89, 0x98badcfe, 0x10325476};
static const uint32_t md5_constants[ROUNDS] = {
    0xd76aa478, 0xe8c7b756, 0x242070db, 0xc1bdceee, 0xf57c0faf, 0x4787c62a, 0xa8304613, 0xfd469501,
    0x698098d8, 0x8b44f7af, 0xffff5bb1, 0x895cd7be, 0x6b901122, 0xfd987193, 0xa679438e, 0x49b40821,
    0xf61e2562, 0xc040b340, 0x265e5a51, 0xe9b6c7aa, 0xd62f105d, 0x02441453, 0xd8a1e681, 0xe7d3fbc8,
    0x21e1cde6, 0xc33707d6, 0xf4d50d87, 0x455a14ed, 0xa9e3e905, 0xfcefa3f8, 0x676f02d9, 0x8d2a4c8a,
    0xfffa3942, 0x8771f681, 0x6d9d6122, 0xfde5380c, 0xa4beea44, 0x4bdecfa9, 0xf6bb4b60, 0xbebfbc70,
    0x289b7ec6, 0xeaa127fa, 0xd4ef3085, 0x04881d05, 0xd9d4d039, 0xe6db99e5, 0x1fa27cf8, 0xc4ac5665,
    0xf4292244, 0x432aff97, 0xab9423a7, 0xfc93a039, 0x655b59c3, 0x8f0ccc92, 0xffeff47d, 0x85845dd1,
    0x6fa87e4f, 0xfe2ce6e0, 0xa3014314, 0x4e0811a1, 0xf7537e82, 0xbd3af235, 0x2ad7d2bb, 0xeb86d391,
};

WITH_AVX512 static inline __m512i mix_md5(size_t quarter, __m512i b, __m512i c, __m512i d)
{
    if (quarter < 2)
        return quarter == 0 ? LOGIC(CHOICE, b, c, d) : LOGIC(CHOICE, d, b, c);
    return quarter == 2 ? LOGIC(XOR, b, c, d) : LOGIC(MD5_LAST, b, c, d);
}

WITH_AVX512 static void add_md5_blocks(__m512i *state, const uint8_t *const *data, size_t size)
{
    static const uint8_t shifts[4][4] = {{7, 12, 17, 22}, {5, 9, 14, 20}, {4, 11, 16, 23}, {6, 10, 15, 21}};
    static const uint8_t first_words[4] = {0, 1, 5, 0}, strides[4] = {1, 5, 3, 7};
    const __m512i little_endian = _mm512_set4_epi32(0x0c0d0e0f, 0x08090a0b, 0x04050607, 0x00010203);
    for (size_t offset = 0; offset < size; offset += ATL_PBS_LANE_BLOCK_BYTES) {
        __m512i words[BLOCK_WORDS];
        __m512i a = state[0], b = state[1], c = state[2], d = state[3];
        load_block(data, offset, words);
#pragma GCC unroll 64
        for (size_t round = 0; round < ROUNDS; round++) {
            const size_t quarter = round / BLOCK_WORDS;
            const __m512i word = _mm512_shuffle_epi8(
                words[(first_words[quarter] + strides[quarter] * round) % BLOCK_WORDS], little_endian);
            const __m512i sum = _mm512_add_epi32(ADD(word, _mm512_set1_epi32((int)md5_constants[round]), a),
                                                 mix_md5(quarter, b, c, d));
            a = d, d = c, c = b;
            b = _mm512_add_epi32(b, _mm512_rolv_epi32(sum, _mm512_set1_epi32(shifts[quarter][round % 4])));
        }
        const __m512i results[] = {a, b, c, d};
#pragma GCC unroll 4
        for (size_t i = 0; i < ATL_COUNT(results); i++)
            state[i] = _mm512_add_epi32(state[i], results[i]);
    }
}

/* A message as whole blocks: first its own, and then a padded copy of the rest. */
struct padded {
    const uint8_t *data;
    size_t own_size, size;
    uint8_t rest[2 * ATL_PBS_LANE_BLOCK_BYTES];
};

static void pad_message(const struct atl_pbs_sums *sums, bool is_md5, struct padded *padded)
{
    const size_t rest = sums->size % ATL_PBS_LANE_BLOCK_BYTES;
    const uint64_t bits = is_md5 ? htole64(sums->size * 8) : htobe64(sums->size * 8);
    const size_t end =
        rest + sizeof bits < ATL_PBS_LANE_BLOCK_BYTES ? ATL_PBS_LANE_BLOCK_BYTES : sizeof padded->rest;
    *padded =
        (struct padded){.data = sums->data, .own_size = sums->size - rest, .size = sums->size - rest + end};
    if (rest > 0)
        memcpy(padded->rest, padded->data + padded->own_size, rest);
    padded->rest[rest] = 0x80;
    memcpy(padded->rest + end - sizeof bits, &bits, sizeof bits);
}

/* Returns the number of bytes that all lanes can read from the offset on; 0 at the end. Idle lanes repeat
 * another. */
static size_t find_stretch(const struct padded *messages, size_t offset, const uint8_t **data)
{
    size_t stretch = SIZE_MAX;
    const uint8_t *any = NULL;
    for (size_t i = 0; i < ATL_PBS_LANES; i++) {
        const struct padded *message = &messages[i];
        data[i] = NULL;
        if (offset >= message->size)
            continue;
        const bool is_own = offset < message->own_size;
        const size_t left = (is_own ? message->own_size : message->size) - offset;
        any = data[i] = is_own ? message->data + offset : message->rest + (offset - message->own_size);
        stretch = left < stretch ? left : stretch;
    }
    for (size_t i = 0; i < ATL_PBS_LANES; i++)
        data[i] = data[i] ?: any;
    return any != NULL ? stretch : 0;
}

WITH_AVX512 static void store_sum(const __m512i *state, size_t lane, bool is_md5, struct atl_pbs_sums *sums)
{
    for (size_t word = 0; word < (is_md5 ? ATL_COUNT(md5_initial_state) : STATE_WORDS); word++) {
        uint32_t values[ATL_PBS_LANES];
        _mm512_storeu_si512(values, state[word]);
        const uint32_t value = is_md5 ? htole32(values[lane]) : htobe32(values[lane]);
        memcpy((is_md5 ? sums->md5 : sums->sha256) + word * sizeof value, &value, sizeof value);
    }
}

WITH_AVX512 static void sum_together(struct atl_pbs_sums *sums, size_t count, bool is_md5)
{
    struct padded messages[ATL_PBS_LANES] = {0};
    const uint8_t *data[ATL_PBS_LANES];
    __m512i state[STATE_WORDS];
    for (size_t i = 0; i < count; i++)
        pad_message(&sums[i], is_md5, &messages[i]);
    for (size_t word = 0; word < STATE_WORDS; word++)
        state[word] = _mm512_set1_epi32((int)(is_md5 ? md5_initial_state[word % 4] : initial_state[word]));
    for (size_t offset = 0, stretch = 0; (stretch = find_stretch(messages, offset, data)) > 0;) {
        (is_md5 ? add_md5_blocks : add_blocks)(state, data, stretch);
        offset += stretch;
        for (size_t i = 0; i < count; i++)
            if (messages[i].size == offset)
                store_sum(state, i, is_md5, &sums[i]);
    }
}
#endif

bool atl_pbs_sum_lanes(struct atl_pbs_sums *sums, size_t count)
{
    size_t total = 0, longest = 0;
    atl_assert(count <= ATL_PBS_LANES);
    for (size_t i = 0; i < count; i++) {
        total += sums[i].size;
        longest = sums[i].size > longest ? sums[i].size : longest;
    }
    if (!atl_pbs_has_lanes() || total < ATL_PBS_LANES_USEFUL / 2 * longest)
        return false;
#ifdef __x86_64__
    sum_together(sums, count, false);
    sum_together(sums, count, true);
#endif
    return true;
}

bool atl_pbs_has_lanes(void)
{
#ifdef __x86_64__
    return __builtin_cpu_supports("avx512f") && __builtin_cpu_supports("avx512bw");
#else
    return false;
#endif
}

void atl_pbs_digest_lanes(struct atl_pbs_lane *lanes, size_t count, size_t size)
{
    atl_assert(count > 0 && count <= ATL_PBS_LANES && size % ATL_PBS_LANE_BLOCK_BYTES == 0);
#ifdef __x86_64__
    if (atl_pbs_has_lanes()) {
        hash_together(lanes, count, size);
        return;
    }
#endif
    for (size_t i = 0; i < count; i++)
        lanes[i].digest = atl_pbs_digest_of(lanes[i].key, lanes[i].data, size);
}
