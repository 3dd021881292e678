/* crc.h - the two implementations behind rk_crc32c (base/str.h), for comparing them. */
#ifndef RK_CRC_H
#define RK_CRC_H

/* True if rk_crc32c uses the processor's instructions. */
bool rk_crc32c_in_hardware(void);
/* What rk_crc32c does otherwise. */
uint32_t rk_crc32c_by_table(uint32_t crc, const void *, size_t len);
#endif
