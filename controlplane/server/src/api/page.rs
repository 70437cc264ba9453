//! ECS-style pagination with `maxResults` and `nextToken`.
//!
//! A token holds the key of the previous page's last item, so it stays valid when items, including that one, are added
//! or removed.

use std::cmp::Ordering;

use roadstead_core::Rejection;

const PREFIX: &str = "after:";

/// One page and the token of the next.
pub(super) type Page = (Vec<String>, Option<String>);

/// A list item and its sort key.
pub(super) struct Item {
    pub(super) key: String,
    pub(super) text: String,
}

impl From<String> for Item {
    /// Uses the text as its own sort key.
    fn from(text: String) -> Self {
        Self {
            key: text.clone(),
            text,
        }
    }
}

/// The pagination parameters of a request.
pub(super) struct PaginationParams<'a> {
    pub(super) token: Option<&'a str>,
    pub(super) most: Option<i32>,
    pub(super) default: usize,
    pub(super) descending: bool,
}

impl<'a> PaginationParams<'a> {
    /// Uses ascending order and a default page size of 100.
    pub(super) fn hundred(token: Option<&'a str>, most: Option<i32>) -> Self {
        Self {
            token,
            most,
            default: 100,
            descending: false,
        }
    }

    /// Returns the key of the previous page's last item.
    pub(super) fn after(&self) -> Result<Option<&'a str>, Rejection> {
        let invalid =
            || Rejection::invalid("Invalid token in nextToken: list again from the beginning.");
        self.token
            .map(|token| token.strip_prefix(PREFIX).ok_or_else(invalid))
            .transpose()
    }

    /// Returns how many matching items decide a page: the previous page's last one, the page, and one more.
    pub(super) fn max_items_read(&self) -> usize {
        let size = self.most.and_then(|most| usize::try_from(most).ok());
        size.unwrap_or(self.default).saturating_add(2)
    }

    fn order(&self, one: &str, other: &str) -> Ordering {
        if self.descending {
            other.cmp(one)
        } else {
            one.cmp(other)
        }
    }
}

/// Returns the requested page of `items`, which it sorts. Use [`sorted_page`] for a list that grows with the cluster.
pub(super) fn page<T: Into<Item>>(
    items: impl IntoIterator<Item = T>,
    wanted: &PaginationParams<'_>,
) -> Result<Page, Rejection> {
    let mut items: Vec<Item> = items.into_iter().map(Into::into).collect();
    items.sort_by(|one, other| wanted.order(&one.key, &other.key));
    sorted_page(&mut items.into_iter(), wanted)
}

/// Returns the requested page, and reads only one item beyond it. `items` are in the requested order, and should begin near
/// [`PaginationParams::after`].
pub(super) fn sorted_page(
    items: &mut dyn Iterator<Item = Item>,
    wanted: &PaginationParams<'_>,
) -> Result<Page, Rejection> {
    let size = match wanted.most {
        None => wanted.default,
        Some(most) => usize::try_from(most)
            .ok()
            .filter(|most| (1..=100).contains(most))
            .ok_or_else(|| Rejection::invalid("maxResults must be 1 to 100."))?,
    };
    let after = wanted.after()?;

    let is_listed = |item: &Item| after.is_some_and(|last| wanted.order(&item.key, last).is_le());
    let mut items = items.skip_while(is_listed);
    let page = Vec::from_iter(items.by_ref().take(size));
    let next = items
        .next()
        .and(page.last())
        .map(|last| format!("{PREFIX}{}", last.key));
    Ok((page.into_iter().map(|item| item.text).collect(), next))
}

/// Returns the name at the end of the previous page's last ARN. It is empty for the first page.
pub(super) fn last_name<'a>(wanted: &PaginationParams<'a>) -> Result<&'a str, Rejection> {
    let last = wanted.after()?.unwrap_or_default();
    Ok(last.rsplit_once('/').map_or(last, |(_, name)| name))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn items() -> Vec<String> {
        ["b", "c", "a"].map(str::to_owned).to_vec()
    }

    fn wanted(token: Option<&str>, most: Option<i32>) -> PaginationParams<'_> {
        PaginationParams {
            token,
            most,
            default: 100,
            descending: false,
        }
    }

    #[test]
    fn pages_follow_one_another_and_the_last_has_no_token() {
        let (first, token) = page(items(), &wanted(None, Some(2))).unwrap();
        assert_eq!(first, ["a", "b"]);
        let (second, token) = page(items(), &wanted(token.as_deref(), Some(2))).unwrap();
        assert_eq!((second, token), (vec!["c".to_owned()], None));
    }

    #[test]
    fn a_page_goes_on_where_its_predecessor_ended_although_that_item_is_gone() {
        let left = items().into_iter().filter(|item| item != "b");
        assert_eq!(page(left, &wanted(Some("after:b"), None)).unwrap().0, ["c"]);
    }

    #[test]
    fn a_list_can_descend() {
        let wanted = PaginationParams {
            descending: true,
            ..wanted(Some("after:c"), None)
        };
        assert_eq!(page(items(), &wanted).unwrap().0, ["b", "a"]);
    }

    #[test]
    fn a_bad_token_and_a_bad_size_are_refused() {
        assert!(page(items(), &wanted(Some("rubbish"), None)).is_err());
        assert!(page(items(), &wanted(None, Some(0))).is_err());
        assert!(page(items(), &wanted(None, Some(101))).is_err());
    }
}
