// How numbers, times, sizes and keys are shown. 64-bit integers come as strings, and may be missing.

export const number = (value) => Number(value ?? 0);

const WHOLE = new Intl.NumberFormat('en', { maximumFractionDigits: 0 });

export const count = (value) => WHOLE.format(number(value));

export const plural = (n, one, many = `${one}s`) => `${count(n)} ${n === 1 ? one : many}`;

/** 0.4, 12, 3.4k, 1.2M. */
export function short(value) {
  const n = number(value);
  for (const [size, unit] of [[1e9, 'G'], [1e6, 'M'], [1e4, 'k']]) {
    if (Math.abs(n) >= size) {
      const scaled = n / (unit === 'k' ? 1e3 : size);
      return `${scaled < 100 ? scaled.toFixed(1) : Math.round(scaled)}${unit}`;
    }
  }
  return Math.abs(n) >= 10 || Number.isInteger(n) ? WHOLE.format(n) : n.toFixed(1);
}

export const rate = (value) => `${short(value)}/s`;

/** CPU time per second: one busy core is 100 %. */
export const cpu = (cores) => `${count(100 * number(cores))} %`;

export function bytes(value) {
  let n = number(value);
  const units = ['B', 'KiB', 'MiB', 'GiB', 'TiB', 'PiB'];
  let unit = 0;
  while (n >= 1024 && unit < units.length - 1) {
    n /= 1024;
    unit++;
  }
  return `${unit === 0 || n >= 100 ? Math.round(n) : n.toFixed(1)} ${units[unit]}`;
}

/** A short time in milliseconds: 0.24 ms, 8.1 ms, 120 ms, 1.3 s. */
export function millis(value) {
  const n = number(value);
  if (n >= 1000) {
    return `${(n / 1000).toFixed(n < 10000 ? 2 : 1)} s`;
  }
  return `${n >= 100 || n === 0 ? Math.round(n) : n >= 10 ? n.toFixed(1) : n.toFixed(2)} ms`;
}

/** The same where 0 says that there was nothing to measure. */
export const latency = (value) => (number(value) > 0 ? millis(value) : '–');

/** The same for round values, such as limits and axis ticks: 5 ms, 2.5 ms, 1 s. */
export const roundMillis = (value) => {
  const n = number(value);
  return n >= 1000 ? `${Number((n / 1000).toPrecision(3))} s` : `${Number(n.toPrecision(3))} ms`;
};

/** A long time: 12 s, 3 min, 2 h 5 min, 4 d 3 h. */
export function span(value) {
  const seconds = Math.max(0, Math.round(number(value) / 1000));
  if (seconds < 60) {
    return `${seconds} s`;
  }
  const minutes = Math.floor(seconds / 60);
  if (minutes < 60) {
    return `${minutes} min`;
  }
  const hours = Math.floor(minutes / 60);
  return hours < 24 ? `${hours} h ${minutes % 60} min` : `${Math.floor(hours / 24)} d ${hours % 24} h`;
}

export function clock(value) {
  return new Date(number(value)).toLocaleTimeString('en-GB');
}

/** NODE_STATE_UP -> up, MIGRATION_PHASE_SLOWING_DOWN -> slowing down. */
export function words(name) {
  return (name ?? '').replace(/^(NODE_STATE|ROLE|PARTITION_STATE|MIGRATION_PHASE|MOVE_CAUSE)_/, '').toLowerCase().replaceAll('_', ' ');
}

// ---- keys and values ---------------------------------------------------------------------------------------------------

const LINE_ESCAPES = { '\n': '\\n', '\r': '\\r', '\t': '\\t' };

/** A key or value on one line. The API has already escaped backslashes (`\\`) and unreadable bytes (`\xHH`). */
export const visible = (notation) => notation.replace(/[\n\r\t]/g, (character) => LINE_ESCAPES[character]);

/** Whether a value in the API's notation has escaped bytes. */
export const isBinary = (notation) => notation.replaceAll('\\\\', '').includes('\\');

/** A value as it is stored. One with escaped bytes keeps its doubled backslashes, which tell the text `\xff` from that byte. */
export const verbatim = (notation) => (isBinary(notation) ? notation : notation.replaceAll('\\\\', '\\'));

/** The inverse of `visible`, so that a key can be typed as it is shown. */
export const typed = (line) => line.replace(/\\./g, (escape) => Object.keys(LINE_ESCAPES).find((character) => LINE_ESCAPES[character] === escape) ?? escape);

const escaped = (raw) => Array.from(raw, (byte) => `\\x${byte.toString(16).padStart(2, '0')}`).join('');

/** A client's text on one line, with escapes for what cannot be seen or would reverse the text. The joiner of emoji stays. */
export const printable = (line = '') => visible(line).replace(/(?!\u200d)[\p{C}\p{Zl}\p{Zp}]/gu, (character) => escaped(new TextEncoder().encode(character)));

/** A key in base64, as the methods of Kv and Locking return it, in the notation of the key browser. */
export function keyText(base64) {
  const latin1 = atob(base64).replaceAll('\\', '\\\\');
  const decoded = new TextDecoder('utf-8', { ignoreBOM: true }).decode(Uint8Array.from(latin1, (byte) => byte.charCodeAt(0)));
  return printable(decoded.includes('\ufffd') ? latin1.replace(/[\x80-\xff]/g, (byte) => escaped([byte.charCodeAt(0)])) : decoded);
}

/** The inverse of `keyText`. */
export function base64Of(line) {
  const latin1 = String.fromCharCode(...new TextEncoder().encode(typed(line)));
  return btoa(latin1.replace(/\\\\|\\x([0-9a-fA-F]{2})/g, (_, hex) => (hex ? String.fromCharCode(parseInt(hex, 16)) : '\\')));
}
