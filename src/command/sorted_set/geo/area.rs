//! The area of a search, and the cells of a grid that cover it.

use super::geohash::{
    Area, Degrees, FINEST, GridCell, Point, degrees_of_m, latitude_distance_m,
    longitude_degrees_of_m,
};

/// Half of the length of the equator on a Mercator map, in meters.
const MAP_M: f64 = 20_037_726.37;

/// The columns to the east and the rows to the north of the cells that are searched around the
/// middle one, in Redis's order, in which the results are returned unless they are sorted.
const AROUND: [(i32, i32); 9] =
    [(0, 0), (0, 1), (0, -1), (1, 0), (-1, 0), (1, 1), (-1, 1), (1, -1), (-1, -1)];

/// The form of the area. Lengths are in the unit of the request.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum AreaShape {
    Circle { radius: f64 },
    Box { width: f64, height: f64 },
}

/// An area around a place.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) struct SearchArea {
    pub(crate) center: Point,
    pub(crate) shape: AreaShape,
    /// The unit of the request, in meters.
    pub(crate) unit_m: f64,
}

impl SearchArea {
    /// Returns the distance of a place from the center in meters, or `None` if the place lies
    /// outside.
    pub(crate) fn distance_m(&self, place: Point) -> Option<f64> {
        let distance_m = self.center.distance_m(place);
        let is_inside = match self.shape {
            AreaShape::Circle { radius } => distance_m <= radius * self.unit_m,
            AreaShape::Box { width, height } => {
                let Point { longitude, latitude } = self.center;
                let north_m = latitude_distance_m(place.latitude, latitude);
                // The width is measured along the place's own latitude.
                let east_m = place.distance_m(Point { longitude, latitude: place.latitude });
                north_m <= height * self.unit_m / 2.0 && east_m <= width * self.unit_m / 2.0
            }
        };
        is_inside.then_some(distance_m)
    }

    /// Returns cells that cover the area: at most nine, each of them once.
    pub(crate) fn cells(&self) -> impl Iterator<Item = GridCell> {
        let bounds = self.bounds();
        let mut steps = self.steps();
        let mut middle = GridCell::at(self.center, steps);
        if steps > 1 && !reaches(middle, &bounds) {
            steps -= 1;
            middle = GridCell::at(self.center, steps);
        }
        let area = middle.area();
        // With a single step, neighbours on both sides are the same cell.
        let is_needed = move |(east, north): &(i32, i32)| {
            let is_beyond = |side: i32, middle: Degrees, bounds: Degrees| match side.signum() {
                -1 => middle.min < bounds.min,
                1 => middle.max > bounds.max,
                _ => false,
            };
            steps < 2
                || !is_beyond(*north, area.latitudes, bounds.latitudes)
                    && !is_beyond(*east, area.longitudes, bounds.longitudes)
        };
        let mut last = None;
        let cells = AROUND.into_iter().filter(is_needed);
        cells.map(move |(east, north)| middle.neighbour(east, north)).filter(move |cell| {
            let is_new = last != Some(*cell);
            last = Some(*cell);
            is_new
        })
    }

    /// Returns the steps of the finest grid of which nine cells are likely to cover the area.
    fn steps(&self) -> u32 {
        let reach_m = self.unit_m
            * match self.shape {
                AreaShape::Circle { radius } => radius,
                AreaShape::Box { width, height } => (width / 2.0).hypot(height / 2.0),
            };
        if reach_m == 0.0 {
            return FINEST;
        }
        let doublings = (MAP_M / reach_m).log2().ceil().max(0.0) as i32;
        // Cells are narrower near the poles.
        let narrower = match self.center.latitude.abs() {
            latitude if latitude > 80.0 => 2,
            latitude if latitude > 66.0 => 1,
            _ => 0,
        };
        (doublings - 1 - narrower).clamp(1, FINEST as i32).unsigned_abs()
    }

    /// Returns the area between two meridians and two circles of latitude that contains this one.
    fn bounds(&self) -> Area {
        let Point { longitude, latitude } = self.center;
        let (east, north) = match self.shape {
            AreaShape::Circle { radius } => (radius, radius),
            AreaShape::Box { width, height } => (width / 2.0, height / 2.0),
        };
        let north = degrees_of_m(north * self.unit_m);
        // Meridians are closest to each other at the side that is nearer to the pole.
        let nearest_pole = if latitude < 0.0 { latitude - north } else { latitude + north };
        let east = longitude_degrees_of_m(east * self.unit_m, nearest_pole);
        let around = |middle, by| Degrees { min: middle - by, max: middle + by };
        Area { longitudes: around(longitude, east), latitudes: around(latitude, north) }
    }
}

/// Whether a cell and its neighbours cover the bounds.
fn reaches(middle: GridCell, bounds: &Area) -> bool {
    let area = |east, north| middle.neighbour(east, north).area();
    area(0, 1).latitudes.max >= bounds.latitudes.max
        && area(0, -1).latitudes.min <= bounds.latitudes.min
        && area(1, 0).longitudes.max >= bounds.longitudes.max
        && area(-1, 0).longitudes.min <= bounds.longitudes.min
}
