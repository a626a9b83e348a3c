// Recognizes and copies an application's objects of options. It is loaded before the runtime is checked (runtime-check.ts).
import { wrongArgument } from './errors.ts'

export type Options = Record<string, unknown>

/** Not an array, a date, a signal or another built-in object, whose properties would silently count as no options. */
export function isOptions(value: unknown): value is Options {
  return /^\[object (Object|Module)]$/.test(Object.prototype.toString.call(value))
}

/** The own properties as they are now. Inherited ones are still read from the original. Throws REQUEST_INVALID. */
export function snapshotOf(options: unknown): Options {
  if (!isOptions(options)) throw wrongArgument('the options', 'an object', options)
  const own = Object.entries(options).map(([key, value]) => [key, Array.isArray(value) ? [...value] : value])
  return new Proxy(Object.fromEntries(own), {
    get: (copy, key) => (Object.hasOwn(copy, key) ? copy[key] : Reflect.get(options, key)),
  })
}
