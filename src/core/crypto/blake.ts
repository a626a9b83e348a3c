// BLAKE2b-256 and BLAKE3, which Kubo offers and Node.js lacks. Nothing is loaded before the first use. Blocks are
// verified synchronously, but hash-wasm can only be compiled asynchronously. So JavaScript computes the hashes until it
// is ready, and wherever WebAssembly is unavailable. The JavaScript version is about six times slower.
import type { blake2b } from '@noble/hashes/blake2.js'
import type { blake3 } from '@noble/hashes/blake3.js'
import { useFallback } from '../../base/failures.ts'

export type BlakeName = 'blake2b-256' | 'blake3'
type BlakeHashers = Record<BlakeName, (bytes: Uint8Array) => Uint8Array>

export const blakeDigestBytes = 32

let hashers: BlakeHashers | undefined

export function blake(name: BlakeName, bytes: Uint8Array): Uint8Array {
  if (!hashers) {
    hashers = scriptHashers()
    import('./blake-wasm.ts')
      .then(async ({ wasmHashers }) => {
        hashers = await wasmHashers()
      })
      .catch(useFallback)
  }

  return hashers[name](bytes)
}

function scriptHashers(): BlakeHashers {
  const [blake2Module, blake3Module] = loadLibrary()
  return {
    'blake2b-256': (bytes) => blake2Module.blake2b(bytes, { dkLen: blakeDigestBytes }),
    blake3: (bytes) => blake3Module.blake3(bytes),
  }
}

function loadLibrary(): [{ blake2b: typeof blake2b }, { blake3: typeof blake3 }] {
  // The bundler includes a module only if a plain `require` call names it. Outside the bundle, avoid the global
  // `require` that `node -e` defines, since it would search the working directory.
  const isBundled = typeof require === 'function' && !('require' in globalThis)
  if (isBundled) return [require('@noble/hashes/blake2.js'), require('@noble/hashes/blake3.js')]

  const load = process.getBuiltinModule('node:module').createRequire(import.meta.url)
  return [load('@noble/hashes/blake2.js'), load('@noble/hashes/blake3.js')]
}
