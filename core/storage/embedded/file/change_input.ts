import { BinaryReader, integer, readFixed } from "../../../lib/binary_codec.ts";
import { copyBytes } from "../../../lib/bytes.ts";
import { idOfBytes, type StreamId } from "../data_types/stream_id.ts";

const TIME_BYTES = 7;
const DOUBLE_BYTES = 8;
const ID_BYTES = 16;
const double = new DataView(new ArrayBuffer(DOUBLE_BYTES));
const doubleBytes = new Uint8Array(double.buffer);

/** Reads the fields of changes: see change_buffer.ts. */
export class ChangeInput extends BinaryReader {
  /** Skips bytes behind their length, up to `offset`. Returns the offset of the first one. */
  skip(): number {
    return this.take(integer.read(this));
  }
  /** The same bytes, borrowed. */
  borrow(): Uint8Array {
    const start = this.skip();
    return this.bytes.subarray(start, this.offset);
  }
  number(): number {
    return integer.read(this);
  }
  time(): number {
    return readFixed(this.bytes, this.take(TIME_BYTES));
  }
  double(): number {
    const start = this.take(DOUBLE_BYTES);
    copyBytes(this.bytes, start, this.offset, doubleBytes, 0);
    return double.getFloat64(0);
  }
  streamId(): StreamId {
    const start = this.take(ID_BYTES);
    return idOfBytes(this.bytes.subarray(start));
  }
}
