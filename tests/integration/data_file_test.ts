/** The files of the embedded engine: what is found after a crash, and how damage is told from an incomplete write. */
import { assert, assertEquals, assertStringIncludes, assertThrows } from "@std/assert";
import { crc32 } from "node:zlib";
import { encode } from "../../core/lib/bytes.ts";
import type { Synchronous } from "../../core/storage/embedded/file/batch_writer.ts";
import { ChangeBuffer } from "../../core/storage/embedded/file/change_buffer.ts";
import { DataFile } from "../../core/storage/embedded/file/data_file.ts";
import { denoFileSystem } from "../../core/system/deno_file_system.ts";

interface OpenFile extends AsyncDisposable {
  readonly file: DataFile;
  /** What `load` has found: a text for each batch. */
  readonly found: readonly string[];
  /** Bytes of incomplete batches. */
  readonly cut: number;
  write(text: string): void;
}

function open(path: string, synchronous: Synchronous = "off"): OpenFile {
  const buffer = new ChangeBuffer();
  const file = new DataFile(denoFileSystem, path, synchronous, buffer);
  const found: string[] = [];
  let cut: number;
  try {
    cut = file.loader.load((bytes, start, end) =>
      void found.push(new TextDecoder().decode(bytes.subarray(start, end)))
    );
  } catch (error) {
    file.close();
    throw error;
  }
  return {
    file,
    found,
    cut,
    write(text) {
      buffer.out.copy(encode(text));
      file.writer.commit();
    },
    [Symbol.asyncDispose]: () => file.close(),
  };
}

async function inFolder(test: (path: string) => void | Promise<void>): Promise<void> {
  const folder = await Deno.makeTempDir({ prefix: "dynomite_file_" });
  try {
    await test(`${folder}/node.db`);
  } finally {
    await Deno.remove(folder, { recursive: true });
  }
}

function changeByte(path: string, offset: number): void {
  const bytes = Deno.readFileSync(path);
  bytes[offset]! ^= 1;
  Deno.writeFileSync(path, bytes);
}

Deno.test("FileLoader.load() finds the batches of all segments in their order", async () => {
  await inFolder(async (path) => {
    const texts = ["one", "two", "x".repeat(10_000_000), "four"];
    {
      await using subject = open(path, "full");
      for (const text of texts) {
        subject.write(text);
        subject.file.rotation.beginSegment();
      }
    }
    await using subject = open(path, "full");
    assertEquals(subject.found.map(({ length }) => length), texts.map(({ length }) => length));
    assertEquals(subject.found[3], "four");
    assertEquals(subject.file.segments.lastNumber, 5);
  });
});

Deno.test("FileLoader.load() removes a batch that was written in part, wherever it ends", async () => {
  await inFolder(async (path) => {
    let size = 0;
    {
      await using subject = open(path);
      subject.write("first");
      ({ size } = Deno.statSync(path));
      subject.write("second");
    }
    const bytes = Deno.readFileSync(path);
    for (let length = size; length < bytes.length; length++) {
      Deno.writeFileSync(path, bytes.subarray(0, length));
      await using subject = open(path);
      assertEquals([subject.found, subject.cut], [["first"], length - size]);
      subject.write("third");
    }
    await using subject = open(path);
    assertEquals(subject.found, ["first", "third"]);
  });
});

Deno.test("FileLoader.load() tells damage from what a power failure leaves", async () => {
  await inFolder(async (path) => {
    for (const synchronous of ["off", "full"] as const) {
      let offset = 0;
      {
        await using subject = open(path, synchronous);
        subject.write("first");
        offset = Deno.statSync(path).size;
        for (const text of ["second", "third", "fourth"]) subject.write(text);
      }
      changeByte(path, offset + 25);
      if (synchronous === "full") {
        assertThrows(() => open(path), Error, `${path} is damaged at offset ${offset}`);
      } else {
        // No batch was on the disk when another one was written.
        await using subject = open(path);
        assertEquals(subject.found, ["first"]);
        assert(subject.cut > 0);
      }
      Deno.removeSync(path);
    }
  });
});

Deno.test("DataFile refuses files that are damaged, missing, in use, of another program or of a later version", async () => {
  await inFolder(async (path) => {
    {
      await using subject = open(path, "full");
      subject.write("first");
      subject.file.rotation.beginSegment();
      subject.write("second");
      subject.file.rotation.beginSegment();
      assertThrows(() => open(path), Error, "it is in use by another process");
    }
    Deno.renameSync(path, `${path}.moved`);
    assertThrows(() => open(path), Error, `${path} is missing, but ${path}.2 exists`);
    Deno.writeTextFileSync(path, "");
    assertThrows(() => open(path), Error, `${path} is empty, but ${path}.2 exists`);
    Deno.renameSync(`${path}.moved`, path);
    Deno.renameSync(`${path}.2`, `${path}.moved`);
    assertThrows(() => open(path), Error, `${path}.2 is missing`);
    Deno.renameSync(`${path}.moved`, `${path}.2`);
    changeByte(`${path}.1`, 140);
    assertThrows(() => open(path), Error, `${path}.1 is damaged at offset 125`);
    changeByte(`${path}.1`, 140);
    changeByte(path, 12);
    assertThrows(() => open(path), Error, "is damaged at offset 0");
    const header = Deno.readFileSync(path).subarray(0, 37);
    header[8] = 9;
    Deno.writeFileSync(path, header);
    assertThrows(() => open(path), Error, "expected version 2 or lower, got 9");
    header[8] = 1;
    new DataView(header.buffer).setUint32(26, crc32(header.subarray(0, 26)), true);
    Deno.writeFileSync(path, header);
    assertThrows(() => open(path), Error, "it was written by a development build");
    Deno.writeTextFileSync(path, "a text that belongs to another program");
    assertThrows(() => open(path), Error, "it is not a data file of this program");
  });
});

Deno.test("DataFile neither reads nor deletes other files that are named like segments", async () => {
  await inFolder(async (path) => {
    const rotate = async (text: string) => {
      await using subject = open(path, "full");
      subject.write(text);
      subject.file.rotation.beginSegment();
      subject.file.rotation.deleteBefore(subject.file.segments.lastNumber - 1);
      subject.write("last");
      return subject.found;
    };
    for (const text of ["a", "b", "c"]) await rotate(text);
    const copy = Deno.readFileSync(path);
    for (const number of [1, 4, 20261231]) Deno.writeFileSync(`${path}.${number}`, copy);
    Deno.mkdirSync(`${path}.2`);
    assertEquals([await rotate("d"), await rotate("e")], [["last", "c", "last"], ["last", "d", "last"]]);
    for (const rest of [1, "4-foreign", 20261231]) assertEquals(Deno.readFileSync(`${path}.${rest}`), copy);
    Deno.writeFileSync(`${path}.5`, copy);
    assertThrows(() => open(path), Error, `${path}.5 was replaced by another file`);
  });
});

Deno.test("DataFile goes on if the process was stopped while a segment began", async () => {
  await inFolder(async (path) => {
    {
      await using subject = open(path, "full");
      subject.write("first");
      subject.file.rotation.beginSegment();
    }
    // The new segment didn't have its name yet.
    Deno.renameSync(path, `${path}.next`);
    {
      await using subject = open(path, "full");
      assertEquals([subject.found, subject.file.segments.lastNumber], [["first"], 2]);
      subject.write("second");
    }
    // It wasn't complete.
    Deno.writeTextFileSync(`${path}.next`, "x");
    await using subject = open(path, "full");
    assertEquals(subject.found, ["first", "second"]);
  });
});

Deno.test("Rotation.deleteBefore() deletes the first segments, whose loss is noticed otherwise", async () => {
  await inFolder(async (path) => {
    {
      await using subject = open(path, "full");
      for (const text of ["first", "second", "third"]) {
        subject.write(text);
        subject.file.rotation.beginSegment();
      }
      subject.file.rotation.deleteBefore(3);
    }
    {
      await using subject = open(path, "full");
      assertEquals(subject.found[0], "third");
    }
    Deno.removeSync(`${path}.3`);
    assertThrows(() => open(path), Error, `${path}.3 is missing`);
  });
});

Deno.test("Rotation.deleteBefore() gives up all segments at once, and a restart deletes those that are left", async () => {
  await inFolder(async (path) => {
    {
      await using subject = open(path, "full");
      for (const text of ["first", "second", "third", "fourth"]) {
        subject.write(text);
        subject.file.rotation.beginSegment();
      }
      for (const first of [2, 3]) {
        subject.file.rotation.deleteBefore(4, 1);
        assertEquals(subject.file.segments.firstNumber, first);
        subject.file.rotation.beginSegment();
      }
    }
    await using subject = open(path, "full");
    assertEquals(subject.found[0], "fourth");
    assertThrows(() => Deno.statSync(`${path}.3`), Deno.errors.NotFound);
  });
});

Deno.test("DataFile.maintain() notices that the file was deleted", async () => {
  await inFolder(async (path) => {
    await using subject = open(path);
    subject.write("first");
    subject.file.maintain(0);
    assertEquals([subject.file.condition.isFull, subject.file.condition.problem], [false, undefined]);
    Deno.removeSync(path);
    subject.file.maintain(10_000);
    assertEquals(subject.file.condition.isFull, true);
    assertStringIncludes(subject.file.condition.problem!, `${path} was deleted or replaced`);
  });
});

Deno.test("DataFile keeps changes that can't be written, and writes them with the next ones", async () => {
  await inFolder(async (path) => {
    const { writeSync } = Deno.FsFile.prototype;
    try {
      await using subject = open(path);
      subject.write("first;");
      Deno.FsFile.prototype.writeSync = function (bytes) {
        // A part of the batch reaches the file.
        writeSync.call(this, bytes.subarray(0, 10));
        throw new Error("Input/output error");
      };
      assertThrows(() => subject.write("second;"), Error, "Input/output error");
      assertEquals([subject.file.condition.isFull, subject.file.condition.isBehind], [true, true]);
      subject.file.maintain(0);
      assertEquals(subject.file.condition.problem, "Input/output error");
      Deno.FsFile.prototype.writeSync = writeSync;
      subject.file.maintain(10_000);
      assertEquals([subject.file.condition.isFull, subject.file.condition.isBehind, subject.file.condition.problem], [
        false,
        false,
        undefined,
      ]);
      subject.write("third;");
    } finally {
      Deno.FsFile.prototype.writeSync = writeSync;
    }
    await using subject = open(path);
    assertEquals(subject.found, ["first;", "second;", "third;"]);
  });
});
