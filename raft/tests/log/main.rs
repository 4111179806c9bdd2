//! Black-box tests of the segment log: openraft's storage suite, real folders and disk faults.

mod damage;
mod encryption;
mod end_marks;
mod faults;
mod folders;
mod random;
mod rig;
mod scrub;
mod suite;
