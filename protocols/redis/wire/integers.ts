/** True for an integer as Redis' string2ll accepts it: 64 bits, without spaces, plus sign or leading zero. */
export function isInteger(text: string): boolean {
  if (!/^(0|-?[1-9]\d{0,18})$/.test(text)) return false;
  const value = BigInt(text);
  return value >= -(2n ** 63n) && value < 2n ** 63n;
}
