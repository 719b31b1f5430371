/**
 * `crc16`: polynomial 0x1021 from 0, as C Dynomite computes it: the register is never cut to 16 bits, so tokens use all
 * 32. It is not the CRC16 of Redis Cluster.
 */
import { crc16Table } from "../../lib/crc16_table.ts";

export function crc16(bytes: Uint8Array, start: number, end: number): number {
  let crc = 0;
  for (let at = start; at < end; at++) crc = (crc << 8) ^ crc16Table[((crc >>> 8) ^ bytes[at]!) & 0xff]!;
  return crc >>> 0;
}
