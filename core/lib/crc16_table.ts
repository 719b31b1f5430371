/** The CRC of each byte with the polynomial 0x1021, for the hash `crc16` and for the slots of Redis Cluster. */
export const crc16Table = new Uint32Array(256);
for (let i = 0; i < 256; i++) {
  let crc = i << 8;
  for (let bit = 0; bit < 8; bit++) crc = ((crc & 0x8000) !== 0 ? (crc << 1) ^ 0x1021 : crc << 1) & 0xffff;
  crc16Table[i] = crc;
}
