// Tests of Caching.
