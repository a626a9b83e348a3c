// The preset of the whole-peer simulator for a NAS and machines that sleep.
import { testPreset } from './seeds.ts'

testPreset('household', { seeds: [1], peers: 4, steps: 2 }, [
  'no acknowledged write is lost',
  'the NAS alone takes writes',
  'sleep alone moves no data',
  'sleep raises no alert',
  'every failure raises an alert',
  'without voters, no copy is dropped',
])
