//! Computes the allowances of the parts for one counter, bytes or entries. No I/O.
//!
//! Each list has one number per part, and begins with the part that asks for more.

/// Returns the allowances to aim for, or `None` if the quota has no room for `wanted` more. The
/// asking part gets a quarter of what is left then, and all share the rest equally.
pub(super) fn targets(quota: u64, used: &[u64], wanted: u64) -> Option<Vec<u64>> {
    if quota == 0 {
        return Some(vec![0; used.len()]);
    }
    let spare = quota.saturating_sub(used.iter().sum()).checked_sub(wanted)?;
    let count = used.len() as u64;
    let each = (spare - spare / 4).checked_div(count)?;
    let mut targets: Vec<u64> = used.iter().map(|used| used + each).collect();
    *targets.first_mut()? += wanted + spare - each * count;
    Some(targets)
}

/// Raises what the parts may hold towards their targets, as far as the quota allows. They may have
/// used more since the targets were computed.
pub(super) fn raised(quota: u64, held: &[u64], targets: &[u64]) -> Vec<u64> {
    let mut room = quota.saturating_sub(held.iter().sum());
    let mut raised = Vec::new();
    for (held, target) in held.iter().zip(targets) {
        let more = target.saturating_sub(*held).min(room);
        room -= more;
        raised.push((held + more).min(*target));
    }
    raised
}

/// Returns true if the parts stay within the quota with the `raised` allowances, whichever of them
/// take effect. Parts that already hold more than the quota must gain nothing.
pub(super) fn fits(quota: u64, held: &[u64], raised: &[u64]) -> bool {
    let after: u64 = held.iter().zip(raised).map(|(held, raised)| held.max(raised)).sum();
    after <= quota.max(held.iter().sum())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_division_gives_what_fits_and_never_more_than_the_quota() {
        for case in 0..6_u64.pow(5) {
            let [quota, own, other, wanted, meanwhile] =
                [0, 1, 2, 3, 4].map(|digit| case / 6_u64.pow(digit) % 6);
            let quota = 1 + 5 * quota;
            let Some(targets) = targets(quota, &[own, other], wanted) else {
                assert!(own + other + wanted > quota, "case {case} fits");
                continue;
            };
            let held = [own, other + meanwhile];
            let raised = raised(quota, &held, &targets);
            let before = held[0] + held[1];
            assert!(fits(quota, &held, &raised), "case {case} exceeds the quota");
            assert!(before + wanted > quota || raised[0] >= own + wanted, "case {case} is short");
        }
    }
}
