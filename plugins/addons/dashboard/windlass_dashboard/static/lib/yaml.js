// Writes JSON values as YAML. The browser parses none: that is left to the gateway and the API server.

const PLAIN = /^[A-Za-z_/][\w./@=+-]*(?:[: ][\w./@=+-]+)*$|^\d+(?:m|[KMGT]i)$/;
const KEYWORD = /^(y|n|yes|no|on|off|true|false|null)$/i;
const BLOCK = /^[\x21-\x7e\xa1-\u2027][\n\x20-\x7e\xa1-\u2027]*$/;

/** Return the lines of a value. */
export function yamlLines(value) {
  if (!isNested(value)) return scalar(value);
  if (Array.isArray(value)) {
    return value.flatMap((item) => {
      const [first, ...rest] = yamlLines(item);
      return [`- ${first}`, ...indent(rest)];
    });
  }
  return Object.entries(value).flatMap(([key, item]) => {
    const lines = yamlLines(item);
    if (!isNested(item)) return [`${quoted(key)}: ${lines[0]}`, ...indent(lines.slice(1))];
    return [`${quoted(key)}:`, ...(Array.isArray(item) ? lines : indent(lines))];
  });
}

const isNested = (value) => typeof value === "object" && value !== null && Object.keys(value).length > 0;
const indent = (lines) => lines.map((line) => line && `  ${line}`);

function quoted(text) {
  if (PLAIN.test(text) && !KEYWORD.test(text)) return text;
  const escape = (character) => `\\u${character.charCodeAt(0).toString(16).padStart(4, "0")}`;
  return JSON.stringify(text).replace(/[\x7f-\x9f\u2028\u2029]/g, escape);
}

function scalar(value) {
  if (typeof value !== "string") return [JSON.stringify(value)];
  if (!value.includes("\n") || value.endsWith("\n\n") || !BLOCK.test(value)) return [quoted(value)];
  return [value.endsWith("\n") ? "|" : "|-", ...value.replace(/\n$/, "").split("\n")];
}
