/* crc.h - the two implementations behind rk_crc32c (base/str.h), for comparing them, and joining CRCs. */
#ifndef RK_CRC_H
#define RK_CRC_H

/* True if rk_crc32c uses the processor's instructions. */
bool rk_crc32c_in_hardware(void);
/* What rk_crc32c does otherwise. */
uint32_t rk_crc32c_by_table(uint32_t crc, const void *, size_t len);
/* The CRC of two pieces together, from the CRC of each. */
uint32_t rk_crc32c_join(uint32_t first, uint32_t second, uint32_t second_len);
#endif
