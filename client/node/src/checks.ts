// Checks of arguments. Plain JavaScript can pass anything, and the encoder would send it as an empty or a different value.
// A wrong type or an unknown property is a TypeError. A value that cannot be sent as it is meant is a RangeError.
import { isUint8Array } from 'node:util/types';
import { asBuffer } from './api.js';

/** Returns the value as a message needs it. `name` is for the error. */
export type Check<T> = (given: unknown, name: string) => T;

type Checked<Shape> = { [Name in keyof Shape]: Shape[Name] extends Check<infer T> ? T : never };

function typeOf(given: unknown): string {
  return Object.prototype.toString.call(given).slice(8, -1);
}

/** Names only the type, because the value may be a secret. */
export function wrongType(given: unknown, name: string, expected: string): TypeError {
  return new TypeError(`${name} must be ${expected}, not ${typeOf(given)}`);
}

export function properties(given: unknown, name: string): Record<string, unknown> {
  if (typeOf(given) !== 'Object') throw wrongType(given, name, 'an object');
  return given as Record<string, unknown>;
}

/** An object that has no other properties than those of the shape. Each check is also called for an absent property. */
export function object<Shape extends Record<string, Check<unknown>>>(shape: Shape): Check<Checked<Shape>> {
  const checks = Object.entries(shape);
  return (given, name) => {
    const found = properties(given, name);
    for (const key in found) {
      if (!Object.hasOwn(shape, key)) throw new TypeError(`'${key}' is unknown in ${name}; the known properties are ${Object.keys(shape).join(', ')}`);
    }
    const result: Record<string, unknown> = {};
    for (const [key, check] of checks) result[key] = check(found[key], key);
    return result as Checked<Shape>;
  };
}

export function optional<T>(check: Check<T>): Check<T | undefined> {
  return (given, name) => (given === undefined ? undefined : check(given, name));
}

/** Like `object`, but each property may be absent. */
export function options<Shape extends Record<string, Check<unknown>>>(shape: Shape): (given: unknown, name?: string) => Partial<Checked<Shape>> {
  const check = object(Object.fromEntries(Object.entries(shape).map(([key, each]) => [key, optional(each)])));
  return (given, name = 'the options') => (given === undefined ? {} : (check(given, name) as Partial<Checked<Shape>>));
}

/** For methods that take one object, where a second one with more options is an easy mistake. */
export function oneArgument(count: number): void {
  if (count > 1) throw new TypeError('this method takes one argument; put all options into one object');
}

export function array<T>(check: Check<T>): Check<T[]> {
  return (given, name) => {
    if (!Array.isArray(given)) throw wrongType(given, name, 'an array');
    const elementName = `an element of ${name}`;
    return Array.from(given, (element) => check(element, elementName));
  };
}

export function boolean(given: unknown, name: string): boolean {
  if (typeof given !== 'boolean') throw wrongType(given, name, 'true or false');
  return given;
}

export function text(given: unknown, name: string): string {
  if (typeof given !== 'string') throw wrongType(given, name, 'a string');
  if (!given.isWellFormed()) throw new RangeError(`${name} has a lone surrogate, which UTF-8 cannot encode`);
  return given;
}

/** One of the keys of `values`. Returns the value of that key. */
export function oneOf<T>(values: Record<string, T>): Check<T> {
  return (given, name) => {
    const key = text(given, name);
    if (!Object.hasOwn(values, key)) throw new TypeError(`${name} must be one of ${Object.keys(values).join(', ')}, not '${key}'`);
    return values[key];
  };
}

/** Shares the memory of a Uint8Array. */
export function bytes(given: unknown, name: string): Buffer {
  // Unlike instanceof, this also recognizes an array of another realm, as under Jest.
  if (isUint8Array(given)) return asBuffer(given);
  if (typeof given !== 'string') throw wrongType(given, name, 'a string or a Uint8Array');
  return Buffer.from(text(given, name));
}

/** A copy, for bytes that are sent again after the call has returned. */
export function copiedBytes(given: unknown, name: string): Buffer {
  return Buffer.from(bytes(given, name));
}

/** For fields in which the API takes an empty value as absent. */
export function nonEmpty<T extends { length: number }>(check: Check<T>): Check<T> {
  return (given, name) => {
    const value = check(given, name);
    if (value.length === 0) throw new RangeError(`${name} must not be empty; if there is none, leave it out`);
    return value;
  };
}

/** A cursor or a token. Its text, such as base64, is not the same bytes. */
export const opaque = nonEmpty((given, name): Buffer => {
  if (!isUint8Array(given)) throw wrongType(given, name, 'a Uint8Array');
  return Buffer.from(given);
});

export function integer(min: bigint, max: bigint): Check<bigint> {
  return (given, name) => {
    if (typeof given !== 'number' && typeof given !== 'bigint') throw wrongType(given, name, 'a number or a bigint');
    if (typeof given === 'number' && !Number.isSafeInteger(given)) throw new RangeError(`${name} must be an integer, and a bigint from 2^53 on, not ${given}`);
    if (given < min || given > max) throw new RangeError(`${name} must be from ${min} to ${max}, not ${given}`);
    return BigInt(given);
  };
}

export const int64 = integer(-(2n ** 63n), 2n ** 63n - 1n);
export const uint64 = integer(0n, 2n ** 64n - 1n);

export function positiveInt32(given: unknown, name: string): number {
  return Number(integer(1n, 2n ** 31n - 1n)(given, name));
}

export function number(given: unknown, name: string): number {
  if (typeof given !== 'number') throw wrongType(given, name, 'a number');
  if (Number.isNaN(given)) throw new RangeError(`${name} must not be NaN`);
  return given;
}

/** Rounds up, because a time to live of 0 means that the key never expires. */
export function millis(given: unknown, name: string): bigint {
  const ms = number(given, name);
  if (ms < 0 || ms >= 2 ** 64) throw new RangeError(`${name} must be a finite number of milliseconds that is not negative, not ${ms}`);
  return BigInt(Math.ceil(ms));
}

export function positiveMillis(given: unknown, name: string): bigint {
  if (given === 0) throw new RangeError(`${name} must be above 0`);
  return millis(given, name);
}

export function signal(given: unknown, name: string): AbortSignal {
  if (typeof (given as AbortSignal | null)?.throwIfAborted !== 'function') throw wrongType(given, name, 'an AbortSignal');
  return given as AbortSignal;
}

export const callOptions = options({ signal });
