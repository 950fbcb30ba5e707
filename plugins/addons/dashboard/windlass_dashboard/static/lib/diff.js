// A line diff by longest common subsequence.

const MAX_CELLS = 4_000_000;
const CONTEXT_LINES = 3;

/** Return [sign, line] pairs. The sign is "+", "-", " ", or "…" where unchanged lines are left out. */
export function diffLines(before, after) {
  const shortest = Math.min(before.length, after.length);
  let head = 0;
  let tail = 0;
  while (head < shortest && before[head] === after[head]) head++;
  while (head + tail < shortest && before.at(-1 - tail) === after.at(-1 - tail)) tail++;
  return collapse([
    ...signed(" ", before.slice(0, head)),
    ...align(before.slice(head, before.length - tail), after.slice(head, after.length - tail)),
    ...signed(" ", before.slice(before.length - tail)),
  ]);
}

const signed = (sign, lines) => lines.map((line) => [sign, line]);

function align(a, b) {
  if (a.length * b.length > MAX_CELLS) return [...signed("-", a), ...signed("+", b)];
  // common[i][j] is the length of the longest common subsequence of a.slice(i) and b.slice(j).
  const common = Array.from({ length: a.length + 1 }, () => new Uint16Array(b.length + 1));
  for (let i = a.length - 1; i >= 0; i--) {
    for (let j = b.length - 1; j >= 0; j--) {
      common[i][j] = a[i] === b[j] ? common[i + 1][j + 1] + 1 : Math.max(common[i + 1][j], common[i][j + 1]);
    }
  }
  const result = [];
  let i = 0;
  let j = 0;
  while (i < a.length || j < b.length) {
    if (a[i] === b[j]) {
      result.push([" ", a[i]]);
      i++;
      j++;
    } else if (j === b.length || (i < a.length && common[i + 1][j] >= common[i][j + 1])) {
      result.push(["-", a[i]]);
      i++;
    } else {
      result.push(["+", b[j]]);
      j++;
    }
  }
  return result;
}

function collapse(pairs) {
  const isNearChange = (index) =>
    pairs.slice(Math.max(0, index - CONTEXT_LINES), index + CONTEXT_LINES + 1).some(([sign]) => sign !== " ");
  const result = [];
  for (const [index, pair] of pairs.entries()) {
    if (isNearChange(index)) result.push(pair);
    else if (result.at(-1)?.[0] !== "…") result.push(["…", ""]);
  }
  return result;
}
