"""The emulation that real devices use in a field test. The code that runs such tests is in `roamcast.field`."""
