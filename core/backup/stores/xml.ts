/** Reads the XML responses of S3 and STS. */
import { XMLParser } from "fast-xml-parser";
import { decode } from "../../lib/bytes.ts";

// Keep names unchanged, even if they look like numbers or end with a space. `htmlEntities` resolves `&#13;`.
const parser = new XMLParser({ parseTagValue: false, trimValues: false, htmlEntities: true, isArray: () => true });

/** The texts of the elements without children, by their name. It is empty if a gateway has sent something else. */
export function textsOf(xml: Uint8Array): Readonly<Partial<Record<string, readonly string[]>>> {
  const texts: Partial<Record<string, string[]>> = {};
  const collect = (element: object): void => {
    for (const [name, children] of Object.entries(element)) {
      for (const child of [children].flat()) {
        if (typeof child === "string") (texts[name] ??= []).push(child);
        else collect(child);
      }
    }
  };
  try {
    collect(parser.parse(decode(xml)));
    return texts;
  } catch {
    return {};
  }
}
