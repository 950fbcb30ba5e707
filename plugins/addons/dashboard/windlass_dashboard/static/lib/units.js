// Parses quantities, and formats CPU, bytes, durations and counts.

const FACTORS = { n: 1e-9, u: 1e-6, m: 1e-3, "": 1 };
for (const [index, prefix] of [..."KMGTPE"].entries()) {
  FACTORS[prefix.replace("K", "k")] = 1000 ** (index + 1);
  FACTORS[`${prefix}i`] = 1024 ** (index + 1);
}

/** Return the value of a quantity such as 250m, 1.5Gi or 1e3, or 0 if it is missing. */
export function quantity(text) {
  const match = /^([+-]?[\d.]+(?:[eE][+-]?\d+)?)([a-zA-Z]*)$/.exec(text ?? "");
  return match ? Number(match[1]) * (FACTORS[match[2]] ?? 0) : 0;
}

export function rounded(value) {
  if (value >= 100) return String(Math.round(value));
  const decimals = value >= 10 ? 1 : 2;
  return String(Number(value.toFixed(decimals))); // without trailing zeros
}

export const cores = (value) => (value > 0 && value < 1 ? `${Math.ceil(value * 1000 - 1e-6)}m` : rounded(value));

export function bytes(value) {
  const power = Math.min(Math.floor(Math.log2(Math.max(value, 1)) / 10), 5);
  return `${rounded(value / 1024 ** power)} ${["B", "KiB", "MiB", "GiB", "TiB", "PiB"][power]}`;
}

export function duration(milliseconds) {
  const seconds = Math.max(0, Math.floor(milliseconds / 1000));
  for (const [unit, size] of [
    ["d", 86400],
    ["h", 3600],
    ["m", 60],
  ]) {
    if (seconds >= 2 * size) return `${Math.floor(seconds / size)}${unit}`;
  }
  return `${seconds}s`;
}

const plural = (noun) => `${noun.replace(/s$/, "se").replace(/([^aeiou])y$/, "$1ie")}s`;

export const count = (number, noun) => `${number.toLocaleString("en")} ${number === 1 ? noun : plural(noun)}`;

export const sum = (items, valueOf) => items.reduce((total, item) => total + valueOf(item), 0);

/** Return "GPUs" for the only kind of GPU among the device resources `all`, and otherwise the resource's name. */
export function deviceTitle(name, all) {
  const gpus = all.filter((device) => device.includes("gpu"));
  return gpus.length === 1 && gpus[0] === name ? "GPUs" : name;
}

/** The resources that nodes and pods are measured in. */
export const MEASURES = [
  { name: "cpu", title: "CPU", format: cores },
  { name: "memory", title: "Memory", format: bytes },
];
