// Recognizes and copies an application's options objects. This file is parsed before the Node.js version is checked, so
// it must not use new syntax (see runtime-check.ts).
import { wrongArgument } from './errors.ts'

export type Options = Record<string, unknown>

/** Rejects arrays, dates, signals and other built-in objects, which would silently be read as empty options. */
export function isOptions(value: unknown): value is Options {
  return /^\[object (Object|Module)]$/.test(Object.prototype.toString.call(value))
}

/** Copies the own properties of `options`. Inherited ones are still read from the original. Throws REQUEST_INVALID. */
export function snapshotOf(options: unknown): Options {
  if (!isOptions(options)) throw wrongArgument('the options', 'an object', options)

  const own = Object.entries(options).map(([key, value]) => [key, Array.isArray(value) ? [...value] : value])
  return new Proxy(Object.fromEntries(own), {
    get: (copy, key) => (Object.hasOwn(copy, key) ? copy[key] : Reflect.get(options, key)),
  })
}
