// The WebAssembly implementations for blake.ts. They have a module of their own, so that the bundle takes only these
// two from hash-wasm.
import { createBLAKE2b, createBLAKE3, type IHasher } from 'hash-wasm'

export async function wasmHashers() {
  const [blake2bHasher, blake3Hasher] = await Promise.all([createBLAKE2b(256), createBLAKE3(256)])
  return { 'blake2b-256': oneShot(blake2bHasher), blake3: oneShot(blake3Hasher) }
}

function oneShot(hasher: IHasher): (bytes: Uint8Array) => Uint8Array {
  return (bytes) => hasher.init().update(bytes).digest('binary')
}
