import { assertEquals } from "@std/assert";
import { textsOf } from "../../../../../core/backup/stores/xml.ts";
import { encode } from "../../../../../core/lib/bytes.ts";

Deno.test("textsOf() changes no name", () => {
  const names = ["007", "1e3", "true", " a ", "&amp;lt;", "&#13;&#x1F600;&quot;", "<![CDATA[<b>]]>", "日本"];
  const contents = names.map((name) => `\n<Contents><Key>${name}</Key></Contents>`).join("");
  const texts = textsOf(encode(`<?xml version="1.0"?><R xmlns="x">${contents}<IsTruncated>false</IsTruncated></R>`));
  assertEquals(texts.Key, ["007", "1e3", "true", " a ", "&lt;", '\r😀"', "<b>", "日本"]);
  assertEquals([texts.IsTruncated, texts.Contents], [["false"], undefined]);
});

Deno.test("textsOf() reads a full page of a listing, with its entities", () => {
  const page = `<R>${"<Contents><Key>a&amp;b</Key><ETag>&quot;1&#34;</ETag></Contents>".repeat(1000)}</R>`;
  assertEquals(textsOf(encode(page)).Key, Array(1000).fill("a&b"));
});

Deno.test("textsOf() finds nothing in a body that isn't XML", () => {
  for (const body of ["", "Bad Gateway", "1 < 2", "<Error><Code", '{"Code":"x"}']) {
    assertEquals(textsOf(encode(body)).Code, undefined);
  }
});
