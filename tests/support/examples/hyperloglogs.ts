/** PFADD, PFCOUNT and PFMERGE. GETRANGE compares the representation, without the cached count. */
const elements = (from: number, to: number) => Array.from({ length: to - from }, (_, i) => `e${from + i}`).join(" ");

export const hyperLogLogs = String.raw`
PFADD a
PFADD a
PFCOUNT a
PFADD a x y z
PFADD a x
PFADD a "" "\x00\xff" 12345678 123456789abcdef0
PFCOUNT a
GETRANGE a 0 4
GETRANGE a 16 -1
OBJECT ENCODING a
PFADD b ${elements(0, 200)}
GETRANGE b 16 -1
PFCOUNT b
PFADD b ${elements(0, 200)}
PFADD b ${elements(190, 210)}
GETRANGE b 16 -1
PFCOUNT a b none
PFMERGE c a b none
GETRANGE c 16 -1
PFCOUNT c
PFMERGE d
PFCOUNT d
PFADD big ${elements(0, 3000)}
PFCOUNT big
GETRANGE big 0 4
GETRANGE big 16 -1
PFADD big ${elements(3000, 9000)}
PFCOUNT big
${Array.from({ length: 40 }, (_, i) => `PFADD big ${elements(8990 + 3 * i, 8994 + 3 * i)}`).join("\n")}
GETRANGE big 16 -1
PFCOUNT big
PFMERGE c big
STRLEN c
PFCOUNT c a
SET s value
PFADD s x
PFCOUNT s
PFCOUNT a s
PFMERGE a s
SET s "HYLL\x01\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x80\x00"
PFADD s x
PFCOUNT s
LPUSH l x
PFADD l x
PFCOUNT l
PFADD
PFCOUNT
PFMERGE
`;
