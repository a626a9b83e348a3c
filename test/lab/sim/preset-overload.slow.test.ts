// The preset of the whole-peer simulator for mass joins on slow processors.
import { testPreset } from './seeds.ts'

testPreset('overload', { seeds: [2, 275, 288], peers: 3, steps: 8 }, [
  'overload passes',
  'slow is not dead',
  'a whole cluster answers',
])
